// kubelet-arg and its like.
import { join } from 'node:path';
import { errorMessage } from '../../lib/errors.ts';
import { own } from '../../lib/own-keys.ts';
import { evictionSignals } from '../kubelet-settings.ts';
import { type Config, type OptionRow, optionRows } from '../options.ts';
import {
  apiServerFlags,
  type ComponentFlags,
  controllerFlags,
  etcdFlags,
  kubeletFlags,
  missingGuards,
  proxyFlags,
  schedulerFlags,
} from './component-flags.ts';
import { type ComponentArg, kubeletConfigArgs } from './kubelet-config.ts';
import { addLabels, setNodeIps } from './node.ts';
import type { Translation } from './translation.ts';
import { isK3sKubeletDropIn } from './user-files.ts';

const components: Readonly<Record<string, ComponentFlags>> = {
  'kube-proxy-arg': proxyFlags,
  'kube-apiserver-arg': apiServerFlags,
  'kube-controller-manager-arg': controllerFlags,
  'kube-controller-arg': controllerFlags,
  'kube-scheduler-arg': schedulerFlags,
  'etcd-arg': etcdFlags,
};

/** k3s takes `name=value`, `name+=value` and `name`, each with or without dashes. A source lacks the value, which may be a secret. */
function argsOf(translation: Translation, flag: string): ComponentArg[] {
  return translation.values(flag).map(({ text, source }) => {
    const [, name = '', value = 'true'] = /^\s*-*([^=\s]*?)(?:[-+]?[=\s](.*))?$/s.exec(text) ?? [];
    return { name, text: value.trim(), source: `${source} ${name}` };
  });
}

/** Returns the items of a list that Balsa has, and notes the others. */
function knownItems(translation: Translation, { name, text, source }: ComponentArg, known: readonly string[]): string {
  const isKnown = (item: string): boolean => {
    const key = item.split(/[=<]/)[0]!.trim();
    const isGuard = name === 'enable-admission-plugins' && missingGuards.includes(key);
    if (key !== '' && !known.includes(key))
      translation.note(
        source,
        `${key}: Balsa ${name.startsWith('disable') ? 'cannot turn it off' : 'lacks it'}`,
        isGuard || undefined,
      );
    return known.includes(key);
  };
  return text.split(',').filter(isKnown).join();
}

/** Returns the value as Balsa's option takes it, or undefined to leave the option unset. */
function adapted(translation: Translation, arg: ComponentArg, row: OptionRow): string | undefined {
  if (row.name.endsWith('AdmissionPlugins')) return knownItems(translation, arg, row.choices ?? []);
  if (row.name.startsWith('eviction') && row.kind === 'map') return knownItems(translation, arg, evictionSignals);
  if (row.name === 'podMaxPids' && arg.text === '-1') return '0';
  if (row.name === 'auditLogPath' || row.name === 'podLogsDir')
    return translation.mayWrite(arg, 'the logs are in their default place') ? arg.text : undefined;
  // Unless it is disabled, k3s's own cloud controller initializes the Node. An agent's flags do not tell.
  if (row.name === 'cloudProvider' && translation.role === 'server' && !translation.isOn('disable-cloud-controller'))
    return undefined;
  return arg.text === '' && row.kind !== 'map' ? undefined : arg.text;
}

function applyArg(translation: Translation, flags: ComponentFlags, arg: ComponentArg): void {
  const rule = own(flags, arg.name) ?? { ignored: 'Balsa has no such setting' };
  const row = optionRows.find(({ name }) => name === rule.option);
  const text = row === undefined ? arg.text : adapted(translation, arg, row);
  if (text !== undefined) translation.apply(rule, { ...arg, text });
}

/** Returns the fields of the kubelet's configuration files, in the order in which they apply. */
function configFileArgs(translation: Translation, args: readonly ComponentArg[]): ComponentArg[] {
  const { host } = translation;
  if (host === undefined) return [];
  const [file, directory] = ['config', 'config-dir'].map((name) => args.findLast((arg) => arg.name === name));
  const dropIns = (path: string): string[] =>
    host
      .list(path)
      .filter((name) => name.endsWith('.conf') && !isK3sKubeletDropIn(name))
      .map((name) => join(path, name));
  return [file, directory].flatMap((arg) => {
    if (arg === undefined) return [];
    try {
      const paths = arg === file ? [arg.text] : dropIns(arg.text);
      return paths.flatMap((path) => kubeletConfigArgs(host.readText(path), path));
    } catch (error) {
      translation.note(arg.source, errorMessage(error));
      return [];
    }
  });
}

/** The kubelet ignores an entry for a signal without a threshold, which Balsa's own option refuses. */
function dropIdleEntries(
  translation: Translation,
  name: keyof Config,
  thresholds: readonly (string | undefined)[],
): void {
  const entries = translation.options.get(name);
  if (entries === undefined) return;
  const isUsed = (entry: string): boolean => thresholds.some((list) => list?.includes(entry.split('=')[0]!.trim()));
  translation.options.set(name, { ...entries, value: entries.value.split(',').filter(isUsed).join() });
}

function translateKubeletArgs(translation: Translation): void {
  const args = argsOf(translation, 'kubelet-arg');
  // A flag replaces the files' field.
  const fields = configFileArgs(translation, args).filter((field) => !args.some(({ name }) => name === field.name));
  for (const arg of [...fields, ...args]) {
    if (arg.name === 'node-labels') addLabels(translation, arg);
    else if (arg.name !== 'node-ip' && !/^config(-dir)?$/.test(arg.name)) applyArg(translation, kubeletFlags, arg);
    // With these two, the kubelet chooses an address itself.
    else if (arg.name === 'node-ip' && !/^(0\.0\.0\.0|::)$/.test(arg.text)) setNodeIps(translation, arg);
  }
  const [hard = evictionSignals.join(), soft] = [
    translation.option('evictionHard'),
    translation.option('evictionSoft'),
  ];
  dropIdleEntries(translation, 'evictionMinimumReclaim', [hard, soft]);
  dropIdleEntries(translation, 'evictionSoftGracePeriod', [soft]);
}

export function translateComponentArgs(translation: Translation): void {
  translateKubeletArgs(translation);
  for (const [flag, flags] of Object.entries(components))
    for (const arg of argsOf(translation, flag)) applyArg(translation, flags, arg);
}

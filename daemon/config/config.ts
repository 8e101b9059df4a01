import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { Command, Option } from 'commander';
import { AddressPool } from '../lib/address-pool.ts';
import { errorMessage } from '../lib/errors.ts';
import { IpRange, nthAddress, parseCidr, parseIp, parsePrefix } from '../lib/ip.ts';
import { validateAcmeOptions } from './acme-options.ts';
import { defaultCniBinDir } from './cni-bin-dir.ts';
import type { GivenOptions } from './given-options.ts';
import { defaultNodeIp, defaultNodeName, defaultPodLogsDir } from './host-facts.ts';
import { explainK3sFlags } from './k3s/advice.ts';
import { isK3sDataDir } from './k3s/directories.ts';
import { kubeletSettings } from './kubelet-settings.ts';
import { lastNodeName } from './last-node-name.ts';
import { nodeExternalIpsOf, nodeLabelsOf, nodeTaintsOf } from './node-options.ts';
import { nodePortWords } from './node-port-ranges.ts';
import { type Config, kebab, type OptionRow, optionRows } from './options.ts';
import { ConfigError, parseOption } from './parse.ts';
import { isDisabled } from './parts.ts';
import { ListOption, mergeRepeated, type Warn, warnOnStderr } from './repeated-flags.ts';
import { readRestoredOptions, restoredOptionsName } from './restored-options.ts';
import { usesS3, validateS3Options } from './s3-options.ts';
import { givenOptions, withSources } from './sources.ts';

export type { Config } from './options.ts';
export { ConfigError } from './parse.ts';

const rows: readonly OptionRow[] = optionRows;

/** Adds every option of `balsad` to a command. `warn` is told when a repeated list or map flag drops a value. */
export function addConfigOptions(command: Command, warn: Warn = warnOnStderr): Command {
  command.option('--config <file>', 'YAML file of options (camelCase keys)');
  for (const row of rows) {
    const shown = row.fallback === undefined ? '' : ` (default: ${[row.fallback].flat().join(',') || 'none'})`;
    const listsChoices = row.kind === 'choice' && !row.choices?.every((choice) => row.help.includes(choice));
    const choices = listsChoices ? `; one of ${row.choices?.join(', ')}` : '';
    const flag = `--${kebab(row.name)}`;
    const [usage, help] = [`${flag} <${row.kind}>`, row.help + choices + shown];
    const addsUp = row.kind === 'list' || row.kind === 'map';
    if (row.isSwitch) command.addOption(new Option(`${flag} [${row.kind}]`, help).preset('true'));
    else
      command.addOption(
        addsUp ? new ListOption(usage, help).argParser(mergeRepeated(row, flag, warn)) : new Option(usage, help),
      );
  }
  // Known only so that `givenOptions` can say why it is refused.
  command.addOption(new Option('--join-port <port>').hideHelp());
  command.option('--help-all', 'show every option').on('option:help-all', () => command.help());
  return explainK3sFlags(command);
}

/** Gives each switch its value, so that it does not take the next word for that, as in `--docker join <server>`. */
export const withSwitchValues = (words: readonly string[]): string[] =>
  words.map((word, index) =>
    rows.some((row) => row.isSwitch && word === `--${kebab(row.name)}`) &&
    !/^(true|false)$/.test(words[index + 1] ?? '')
      ? `${word}=true`
      : word,
  );

/**
 * The configuration of this node from flags, environment, file and what a restore has left, in that order of precedence.
 * Throws ConfigError, which names the source and the rule that is broken.
 */
export function loadConfig(flags: Record<string, unknown>, environment: NodeJS.ProcessEnv): Config {
  return resolveConfig(givenOptions(flags, environment));
}

function defaultClusterDns(serviceCidr: string, given: GivenOptions): string {
  const range = serviceCidr.split(',')[0]!;
  if (new IpRange(range).size > 10n) return nthAddress(range, 10);
  const problem = `--service-cidr: ${range} is too small for the cluster DNS at its tenth address: use a /28 or more, such as a /16`;
  throw new ConfigError(withSources(problem, given));
}

/** Completes the user's options with restored ones and defaults, and validates them. Throws ConfigError. */
export function resolveConfig(options: GivenOptions): Config {
  const given = new Map(options);
  const saysRole = given.has('role');
  const values: Record<string, unknown> = {};
  for (const row of rows) {
    const { source, value } = given.get(row.name) ?? { source: 'default', value: row.fallback };
    if (value !== undefined) values[row.name] = parseOption(row, source, value);
    // The first row.
    if (row.name === 'dataDir')
      for (const [name, value] of Object.entries(readRestoredOptions(String(values['dataDir']))))
        if (!given.has(name)) given.set(name, { value, source: `${restoredOptionsName}: ${name}` });
  }
  // A joining node defaults to agent; the server role must be explicit. A node that has a store is a server already.
  const hasStore = ['store', 'external-etcd.json'].some((name) => existsSync(join(String(values['dataDir']), name)));
  if (values['join'] !== '' && !saysRole && !hasStore) values['role'] = ['agent'];
  values['nodeName'] ??= lastNodeName(String(values['dataDir'])) ?? defaultNodeName();
  values['nodeIpIsDetected'] = values['nodeIp'] === undefined;
  values['nodeIp'] ??= defaultNodeIp();
  values['cniBinDir'] ??= defaultCniBinDir();
  values['podLogsDir'] ??= defaultPodLogsDir(String(values['dataDir']));
  values['clusterDns'] ??= defaultClusterDns(String(values['serviceCidr']), given);
  if (given.has('k3s')) values['k3s'] = given.get('k3s')?.value;
  values['sources'] = Object.fromEntries([...given].map(([name, { source }]) => [name, source]));
  try {
    if (isK3sDataDir(String(values['dataDir']), (values as Config).k3s?.dataDir))
      throw new ConfigError("--data-dir: that directory is k3s's, and k3s-uninstall.sh deletes it: choose another");
    return validateConfig(values as Config);
  } catch (error) {
    throw error instanceof ConfigError ? new ConfigError(withSources(error.message, given)) : error;
  }
}

/** Throws ConfigError. */
export function validateConfig(config: Config): Config {
  if (!/^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$/.test(config.nodeName) || config.nodeName.length > 253)
    throw new ConfigError(`--node-name: ${JSON.stringify(config.nodeName)} is not a DNS-1123 subdomain`);
  for (const check of [nodeLabelsOf, nodeTaintsOf, nodeExternalIpsOf]) check(config);
  if (config.role.length === 0) throw new ConfigError('--role: at least one of server, agent');
  for (const name of ['snapshotter', 'defaultRuntime'] as const)
    if (!/^\w[\w.-]*$/.test(config[name]))
      throw new ConfigError(`--${kebab(name)}: ${JSON.stringify(config[name])} is not a name`);
  if (config.certificateLifetime < 10_000)
    throw new ConfigError('--certificate-lifetime: certificates must last at least ten seconds');
  const contested = config.enableAdmissionPlugins.find((name) => config.disableAdmissionPlugins.includes(name));
  if (contested !== undefined)
    throw new ConfigError(`--enable-admission-plugins and --disable-admission-plugins: both name ${contested}`);
  const prefix = Number(config.podCidr.split(',')[0]?.split('/')[1]);
  if (config.nodeCidrMaskSize <= prefix || config.nodeCidrMaskSize > 30)
    throw new ConfigError(`--node-cidr-mask-size: ${config.nodeCidrMaskSize} must lie between ${prefix + 1} and 30`);
  if (config.podCidr.includes(',') !== config.serviceCidr.includes(','))
    throw new ConfigError('--pod-cidr and --service-cidr: either both have an IPv6 range, or none has');
  if (config.networkEncryption === 'wireguard' && isDisabled(config, 'network'))
    throw new ConfigError('--network-encryption: with --disable network, encryption is up to your own network');
  if (config.ingressController === 'traefik' && isDisabled(config, 'helm'))
    throw new ConfigError('--ingress-controller: Traefik is installed as a HelmChart, so --disable must not name helm');
  validateS3Options(config);
  validateAcmeOptions(config);
  if (usesS3(config) && config.storeEndpoints.length > 0)
    throw new ConfigError(
      '--etcd-s3-bucket: with --store-endpoints balsad takes no snapshots; back up that etcd instead',
    );
  try {
    const pool = new AddressPool(config.loadBalancerPool);
    if (config.apiAddress !== undefined && pool.includes(config.apiAddress))
      throw new Error(`--api-address: ${config.apiAddress} is in --load-balancer-pool, which Services are given`);
  } catch (error) {
    throw new ConfigError(errorMessage(error));
  }
  for (const cidr of config.nodeportAddresses)
    if (!nodePortWords.includes(cidr) && (parsePrefix(cidr) === undefined || parseCidr(cidr) === undefined))
      throw new ConfigError(
        `--nodeport-addresses: "${cidr}" is neither a CIDR, such as 10.0.0.0/8, nor primary, localhost or all`,
      );
  for (const address of config.loadBalancerExtraIp)
    if (parseIp(address) === undefined || /^(127\.|0\.0\.0\.0$|::1?$)/.test(address))
      throw new ConfigError(`--load-balancer-extra-ip: "${address}" is not an address that other hosts can reach`);
  for (const address of config.ingressBindAddress)
    if (parseIp(address) === undefined)
      throw new ConfigError(`--ingress-bind-address: "${address}" is not an IP address`);
  const rangeOptions = {
    '--ingress-trusted-proxies': config.ingressTrustedProxies,
    '--trusted-cidrs': config.trustedCidrs,
  };
  for (const [flag, ranges] of Object.entries(rangeOptions))
    for (const range of ranges)
      if (!/^[\da-f:.]+(\/\d+)?$/i.test(range) || parsePrefix(range) === undefined)
        throw new ConfigError(`${flag}: "${range}" is not an IP address or a CIDR`);
  if (!/^([a-z\d-]+\/[a-z\d.-]+)?$/.test(config.ingressDefaultCertificate))
    throw new ConfigError(
      `--ingress-default-certificate: "${config.ingressDefaultCertificate}" is not the namespace/name of a Secret`,
    );
  if (config.apiAddress !== undefined && config.apiAddress === config.nodeIp)
    throw new ConfigError(`--api-address: ${config.apiAddress} is this node's own; it has to be free`);
  kubeletSettings(config);
  return config;
}

/** Parses a command line without running anything, for tests. */
export function configFromArguments(args: readonly string[], environment: NodeJS.ProcessEnv = {}): Config {
  const command = addConfigOptions(new Command('balsad')).exitOverride();
  command.parse(args, { from: 'user' });
  return loadConfig(command.opts(), environment);
}

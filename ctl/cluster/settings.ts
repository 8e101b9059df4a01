import { setTimeout as delay } from 'node:timers/promises';
import type { Command } from 'commander';
import { parseDuration } from '../../daemon/apimachinery/duration.ts';
import { findOption, flagOf } from '../../daemon/config/cluster-settings.ts';
import { splitOperator } from '../../daemon/config/list-edits.ts';
import { type OfServer, ofEveryServer } from '../../daemon/health/cluster-components.ts';
import { pollUntil } from '../../daemon/lib/retry.ts';
import { asksForPatience } from '../../daemon/node-loss/rules/early-replacement.ts';
import type { StatusResponse } from '../../proto/generated/balsa/control/v1/control.ts';
import type {
  ListSettingsResponse,
  ReceiverAnswer,
  SettingChange,
} from '../../proto/generated/balsa/control/v1/settings.ts';
import { SettingsService } from '../../proto/generated/balsa/control/v1/settings.ts';
import type { ConnectionFlags } from '../client/connection.ts';
import { withServer, withService } from '../client/connection.ts';
import { askMembers } from './member-status.ts';

const pollMs = 1000;
/** A server may miss a poll while it restarts its API server. */
const silenceTimeoutMs = 15_000;
const applyTimeoutMs = 90_000;

const settingsComponents = /^(settings|applied-settings|options$|api$|join$)/;
/** The leader opens a new repository at once. It may fail where the server that has tried the repository did not. */
const repositoryComponents = /^volume-backups(\/repository)?$/;

export const listOptions = (program: Command): Promise<ListSettingsResponse> =>
  withService(program, SettingsService, (client) => client.list({}));

/** Undefined if other settings overrule it, or if the settings cannot be read, which only administrators may. */
export async function readFastFailover(program: Command): Promise<boolean | undefined> {
  const listed = await listOptions(program).catch(() => undefined);
  if (listed === undefined) return undefined;

  const values = new Map(listed.options.map(({ name, value }) => [name, value]));
  const isOverruled = asksForPatience({
    nodeMonitorGraceMs: parseDuration(values.get('node-monitor-grace-period') ?? '') ?? 0,
    nodeEvictionRate: Number.parseFloat(values.get('node-eviction-rate') ?? ''),
  });
  return isOverruled ? undefined : values.get('fast-failover') === 'true';
}

type ServerComponent = OfServer<StatusResponse['components'][number]>;

const messagesOf = (components: readonly ServerComponent[]): string[] =>
  components.filter(({ message }) => message !== '').map(({ server, message }) => `${server}: ${message}`);

/** Says why the `unfinished` components do not run. A server stops its components last to first, so the last one that is stopping holds up the others. */
export function whyNotApplied(unfinished: readonly ServerComponent[], all: readonly ServerComponent[]): string[] {
  const lastStopping = new Map(
    all.filter(({ state }) => state === 'stopping').map(({ server, name }) => [server, name]),
  );
  return [
    ...messagesOf(unfinished.filter(({ state }) => state !== 'stopping')),
    ...[...lastStopping].map(([server, name]) => `${server}: the component ${name} is still stopping`),
  ];
}

export interface Applied {
  readonly warnings: readonly string[];
  /** The backup repository was set, and has refused the leader or not answered yet. */
  readonly isRepositoryClosed: boolean;
}

/** Resolves once every server that answers runs with the stored settings. */
async function waitUntilApplied(
  program: Command,
  affected: readonly RegExp[],
  flags: readonly string[],
): Promise<Applied> {
  const since = performance.now();
  const onceApplied = async (): Promise<Applied | undefined> => {
    const reply = await withServer(program, (client) => client.status({ withoutWorkloads: true }));
    const answers = await askMembers(program.opts<ConnectionFlags>(), reply);
    const components = ofEveryServer(reply, answers, ({ components }) => components);
    const open = components.filter(
      ({ name, state }) => affected.some((pattern) => pattern.test(name)) && state !== 'running',
    );
    const hasFailed = open.some(({ name, state }) => state === 'failed' || name === 'settings/not-applied');
    if (hasFailed || performance.now() - since > applyTimeoutMs)
      throw new Error(
        [
          'the change is stored, but not every server runs with it: see balsactl status, or change it back',
          ...whyNotApplied(open, components),
        ].join('\n'),
      );
    if (open.some(({ state }) => state !== 'unhealthy')) return undefined;
    if (answers.size < reply.members.length && performance.now() - since < silenceTimeoutMs) return undefined;
    const unaware = reply.members.filter(({ id }) => !answers.has(id));
    const ofOptions = components
      .filter(({ name }) => name === 'options')
      .flatMap(({ message }) => message.split('; '))
      .filter((warning) => warning.split(/[ :]/).some((word) => flags.includes(word)));
    const warnings = [
      ...messagesOf(open),
      ...new Set(ofOptions),
      ...unaware.map(({ name }) => `${name} does not answer, and follows later`),
    ];
    return { warnings, isRepositoryClosed: open.some(({ name }) => repositoryComponents.test(name)) };
  };
  await delay(pollMs);
  return (await pollUntil(onceApplied, { intervalMs: pollMs })) ?? { warnings: [], isRepositoryClosed: false };
}

/** Stores the changes, and resolves once the servers run with them. Unless forced, a server tries them first. */
export async function changeSettings(
  program: Command,
  changes: SettingChange[],
  { force = false, onStored }: { readonly force?: boolean | undefined; readonly onStored?: () => void },
): Promise<Applied & { readonly tests: readonly ReceiverAnswer[] }> {
  const { answers: tests } = await withService(program, SettingsService, (client) => client.change({ changes, force }));
  onStored?.();
  const flags = changes.flatMap(({ name }) => findOption(splitOperator(name).option) ?? []).map(flagOf);
  const setsBackups = changes.some(({ name }) => findOption(name)?.name === 'backupConfig');
  const affected = [settingsComponents, ...(setsBackups ? [repositoryComponents] : [])];
  return { ...(await waitUntilApplied(program, affected, flags)), tests };
}

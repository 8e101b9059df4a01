import { isSidecar } from '../../../daemon/apimachinery/host-ports.ts';
import type { Pod } from '../../../daemon/apimachinery/types/core-v1.ts';
import { type Cause, rated } from '../explanation.ts';
import { explainRunning } from '../output/index.ts';
import { withoutSecretValues } from '../secret-values.ts';
import { hostsIn } from '../settings/hosts.ts';
import { isComplaint } from '../settings/log-errors.ts';
import { settingsOf } from '../settings/settings.ts';
import type { Check } from '../walk.ts';
import { age, commandFor, since, some } from '../words.ts';
import { hasTimeToStart } from './pod-owner.ts';

/** An init container that runs. What it waits for is followed in dependencies.ts. */
export const checkRunningInit: Check<Pod> = (pod, walk) => {
  const { facts } = walk;
  const status = pod.status?.initContainerStatuses?.find(({ state, ready }) => state?.running && !ready);
  const spec = pod.spec.initContainers?.find(({ name }) => name === status?.name);
  if (spec === undefined || isSidecar(spec)) return undefined;
  const settings = settingsOf(pod, spec, facts);
  const awaited = hostsIn(
    settings.filter(({ type }) => type !== 'variable'),
    pod.metadata.namespace ?? '',
  );
  const names = some(
    awaited.filter(({ isSurelyHost, setting }) => isSurelyHost && !setting.isSecret).map(({ host }) => host),
  );
  const startedAt = status?.state?.running?.startedAt;
  const log = facts.logTail(pod, spec.name, false);
  const loops = /\b(until|while)\b/.test(settings.map(({ text }) => text).join());
  const isWaiting =
    log !== undefined && names !== '' && (log.length > 2 ? new Set(log).size <= 2 || log.every(isComplaint) : loops);
  const key = isWaiting ? 'Starting/awaitsHost' : 'Starting';
  const finding: Cause = {
    ...rated(hasTimeToStart(pod, facts) ? key : 'Starting/late', since(startedAt, facts)),
    summary: `init container ${spec.name} has not finished${names && `: it waits for ${names}`}`,
    evidence: [`running for ${age(startedAt, facts)}`, ...[...new Set(log)].map((line) => `  ${line}`)],
    next: `${names ? `make ${names} answer this pod; its own containers start only afterwards` : 'it must exit before the other containers start; if it is meant to keep running, give it restartPolicy: Always'}. Its log shows how far it is`,
    command: commandFor(pod, 'balsactl logs', pod.metadata.name, '-c', spec.name),
  };
  return withoutSecretValues(names ? finding : explainRunning(finding, { pod, spec }, walk), pod, facts);
};

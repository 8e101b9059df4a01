import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { isPodTerminal } from '../../../../../daemon/apimachinery/conditions.ts';
import type { Job } from '../../../../../daemon/apimachinery/types/batch-v1.ts';
import type { Pod } from '../../../../../daemon/apimachinery/types/core-v1.ts';
import type { CriCalls } from '../cri-relay.ts';
import { containerStatuses, type Observation } from '../observe.ts';
import { controlDirectory } from './pods.ts';

/** What the API has said of one pod. */
export interface History {
  last: Pod;
  /** Any version had a terminal phase and a running container. */
  wasTerminalWhileRunning: boolean;
}

export function remember(histories: Map<string, History>, pod: Pod): void {
  const name = pod.metadata.labels?.['app'] ?? '';
  const history = histories.get(name) ?? { last: pod, wasTerminalWhileRunning: false };
  if (history.last.metadata.uid !== pod.metadata.uid) return;
  history.last = pod;
  history.wasTerminalWhileRunning ||= isPodTerminal(pod) && containerStatuses(pod).some(({ state }) => state?.running);
  histories.set(name, history);
}

/** The lines that the pod's containers have written: `<container> <what>`. */
export const journalOf = (name: string): string[] =>
  readFileSync(join(controlDirectory(name), 'journal'), 'utf8')
    .split('\n')
    .filter((line) => line !== '');

/** What is left of a grace period depends on how long the hooks and the other containers took. */
const rounded = (seconds: bigint): number | string => {
  if (seconds <= 2n) return Number(seconds);
  return seconds < 100n ? 'under 100' : Math.ceil(Number(seconds) / 1000) * 1000;
};

/** For the first run of each container: how often its hook was called, and the first timeout that it was stopped with. */
function stops(name: string, calls: CriCalls): Observation {
  const created = calls.createContainer.filter(
    ({ request }) => request.sandboxConfig?.labels['app'] === name && request.config?.metadata?.attempt === 0,
  );
  const entries = created.map(({ request, response }) => {
    const isOwn = (call: { request: { containerId: string } }): boolean =>
      call.request.containerId === response?.containerId;
    const hooks = calls.execSync.filter((call) => isOwn(call) && call.request.cmd.join().includes('preStop')).length;
    const stop = calls.stopContainer.find(isOwn);
    return [request.config!.metadata!.name, { hooks, seconds: stop && rounded(stop.request.timeout) }];
  });
  return Object.fromEntries(entries);
}

export interface Sources {
  readonly name: string;
  readonly last: Pod;
  readonly isInApi: boolean;
  readonly job: Job | undefined;
  readonly calls: CriCalls;
}

/** `stopping`: the containers wait at the gate. `ended`: they have passed it. `killed`: it was never opened. */
export type Stage = 'stopping' | 'ended' | 'killed';

export function observe(stage: Stage, { name, last, isInApi, job, calls }: Sources): Observation {
  const { phase, reason, conditions } = last.status ?? {};
  const condition = (type: string) => conditions?.find((one) => one.type === type);
  const ends = containerStatuses(last).map(({ name, state, restartCount }) => [
    name,
    state?.terminated?.exitCode ?? `${Object.keys(state ?? {})} #${restartCount}`,
  ]);
  const isByKubelet = reason !== undefined || condition('DisruptionTarget')?.reason === 'TerminationByKubelet';
  const observation = {
    pod: {
      object: isInApi ? (last.metadata.deletionTimestamp === undefined ? 'kept' : 'terminating') : 'gone',
      phase,
      reason,
      // Whether upstream calls a pod that stops without a deletion unready depends on the moment of its last sync.
      ready:
        stage === 'stopping' && last.metadata.deletionTimestamp === undefined ? undefined : condition('Ready')?.status,
      disruption: condition('DisruptionTarget')?.reason,
    },
    stops: stops(name, calls),
    // The hooks of sidecars run beside the rest.
    order:
      stage === 'killed'
        ? undefined
        : journalOf(name)
            .filter((line) => !/ starts$|sidecar preStop$/.test(line))
            .join(', '),
    // When upstream ends a pod for a reason of its own, it writes the phase at times without the last states of the containers.
    containers: stage === 'stopping' || isByKubelet ? undefined : Object.fromEntries(ends),
    job: job && { succeeded: job.status?.succeeded ?? 0, failed: job.status?.failed ?? 0 },
  };
  return JSON.parse(JSON.stringify(observation));
}

import { isTooLate } from '../apimachinery/api-error.ts';
import { findCondition } from '../apimachinery/conditions.ts';
import { formatTime } from '../apimachinery/time.ts';
import type { Pod, PodCondition } from '../apimachinery/types/core-v1.ts';
import { pods } from '../apimachinery/types/resources.ts';
import type { ApiClient } from '../client/api-client.ts';
import type { Clock } from '../lib/clock.ts';
import { KeyedMutex } from '../lib/mutex.ts';
import { podInfoOf } from './pod-info.ts';
import { readPod } from './read-pod.ts';

export interface PodStatusChange {
  readonly condition?: Pick<PodCondition, 'type' | 'status' | 'reason' | 'message'>;
  /** Empty: not nominated any more. */
  readonly nominatedNodeName?: string;
}

const maxConflicts = 5;

/** Writes what the scheduler has to say in a pod's status, leaving alone what is already said. */
export class PodStatusWriter {
  readonly #client: ApiClient;
  readonly #clock: Clock;
  readonly #writes = new KeyedMutex();
  /** Each pending pod as last written, which the informer may not show yet. Undefined after a write without an answer. */
  readonly #written = new Map<string, { pod: Pod | undefined }>();

  constructor(client: ApiClient, clock: Clock) {
    this.#client = client;
    this.#clock = clock;
  }

  /** Writes in the order of the calls, and only while the pod has no node. */
  writePending(cached: Pod, change: PodStatusChange): Promise<void> {
    const { uid } = podInfoOf(cached);
    const written = this.#written.getOrInsertComputed(uid, () => ({ pod: cached }));
    return this.#writes.run(uid, async () => {
      for (let conflicts = 0; ; conflicts++) {
        const pod = written.pod ? newer(cached, written.pod) : await readPod(this.#client, cached);
        if (pod === undefined || pod.spec.nodeName) return;
        try {
          written.pod = await this.#patch(pod, change, { resourceVersion: pod.metadata.resourceVersion });
          return;
        } catch (error) {
          written.pod = undefined;
          if (!isTooLate(error) || conflicts === maxConflicts) throw error;
        }
      }
    });
  }

  /** The pod is not pending any more. */
  forget(uid: string): void {
    this.#written.delete(uid);
  }

  /** Fails if another pod has the name by now. */
  async write(pod: Pod, change: PodStatusChange): Promise<void> {
    await this.#patch(pod, change, { uid: pod.metadata.uid });
  }

  async #patch(pod: Pod, change: PodStatusChange, metadata: object): Promise<Pod> {
    const status = { ...this.#conditions(pod, change.condition), ...nomination(pod, change.nominatedNodeName) };
    if (Object.keys(status).length === 0) return pod;
    const { namespace = '', name = '' } = pod.metadata;
    return this.#client.patch(
      pods,
      { namespace, name },
      { metadata, status },
      { type: 'strategic', subresource: 'status' },
    );
  }

  #conditions(pod: Pod, condition: PodStatusChange['condition']): { conditions?: PodCondition[] } {
    if (condition === undefined) {
      return {};
    }
    const old = findCondition(pod.status?.conditions, condition.type);
    if (
      old?.status === condition.status &&
      old.observedGeneration === pod.metadata.generation &&
      (old.reason ?? '') === (condition.reason ?? '') &&
      (old.message ?? '') === (condition.message ?? '')
    ) {
      return {};
    }
    const lastTransitionTime =
      old?.status === condition.status && old.lastTransitionTime
        ? old.lastTransitionTime
        : formatTime(new Date(this.#clock.now()));
    const { generation } = pod.metadata;
    const observed = generation === undefined ? {} : { observedGeneration: generation };
    return { conditions: [{ ...condition, ...observed, lastTransitionTime }] };
  }
}

function newer(a: Pod, b: Pod): Pod {
  return Number(a.metadata.resourceVersion) >= Number(b.metadata.resourceVersion) ? a : b;
}

function nomination(pod: Pod, nodeName: string | undefined): { nominatedNodeName?: string | null } {
  if (nodeName === undefined || nodeName === (pod.status?.nominatedNodeName ?? '')) {
    return {};
  }
  return { nominatedNodeName: nodeName === '' ? null : nodeName };
}

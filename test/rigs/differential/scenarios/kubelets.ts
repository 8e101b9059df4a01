import { createHash } from 'node:crypto';
import { isTooLate } from '../../../../daemon/apimachinery/api-error.ts';
import { type NodeFields, node } from '../../../../daemon/apimachinery/testing/objects.ts';
import type { Pod, PodStatus } from '../../../../daemon/apimachinery/types/core-v1.ts';
import { leases, nodes, pods } from '../../../../daemon/apimachinery/types/resources.ts';
import type { ApiClient } from '../../../../daemon/client/api-client.ts';
import type { Informer } from '../../../../daemon/client/informer.ts';
import type { Clock } from '../../../../daemon/lib/clock.ts';

/** What a pod's containers do. A number is their exit code. */
export type PodState = 'ready' | 'unready' | 'pending' | number;

/** A pod starts or stops within this time, which lets controllers see each of its states. */
const syncIntervalMs = 200;
const leaseIntervalMs = 2000;

const now = (): string => new Date().toISOString().replace(/\.\d+Z/, 'Z');
const hasEnded = ({ status }: Pod): boolean => status?.phase === 'Succeeded' || status?.phase === 'Failed';

/** The images `unready`, `pending` and `exit:<code>` do as they say. All others become ready. */
function stateByImage({ spec }: Pod): PodState {
  const [name, tag] = spec.containers[0]!.image!.split(':');
  return name === 'exit' ? Number(tag) : name === 'unready' || name === 'pending' ? name : 'ready';
}

/** Follows from the name. Generated names get one in 10.245/16, which is not compared. */
function addressOf({ metadata }: Pod): string {
  const [high, low] = createHash('sha256').update(`${metadata!.namespace}/${metadata!.name}`).digest();
  return `10.${metadata!.generateName ? 245 : 244}.${high}.${low}`;
}

function statusOf(pod: Pod, state: PodState): PodStatus {
  const ready = state === 'ready';
  const startedAt = pod.status?.startTime ?? now();
  const conditions = [{ type: 'Ready', status: ready ? 'True' : 'False', lastTransitionTime: now() }];
  if (state === 'pending') return { startTime: startedAt, conditions };
  const ended = typeof state === 'number';
  return {
    phase: !ended ? 'Running' : state === 0 ? 'Succeeded' : 'Failed',
    startTime: startedAt,
    conditions,
    ...(pod.status?.podIP === undefined && { podIP: addressOf(pod), podIPs: [{ ip: addressOf(pod) }] }),
    containerStatuses: pod.spec.containers.map(({ name, image = '' }) => ({
      name,
      image,
      imageID: '',
      ready,
      restartCount: 0,
      state: ended ? { terminated: { exitCode: state, startedAt, finishedAt: now() } } : { running: { startedAt } },
    })),
  };
}

/** Kubelets that run nothing: they renew their Leases, and report pods as started and stopped. */
export class ScriptedKubelets {
  /** A deleted pod stays terminating for as long as this returns true. */
  holds: (pod: Pod) => boolean = () => false;
  /** Decides what a new pod does. */
  starts: (pod: Pod) => PodState = stateByImage;
  readonly #client: ApiClient;
  readonly #pods: Informer<Pod>;
  readonly #clock: Clock;
  /** When each running kubelet last renewed its Lease. */
  readonly #renewedAt = new Map<string, number>();
  #stopped = false;
  #syncing: Promise<void>;

  constructor(client: ApiClient, podInformer: Informer<Pod>, clock: Clock) {
    this.#client = client;
    this.#pods = podInformer;
    this.#clock = clock;
    this.#syncing = this.#sync();
  }

  async add(name: string, fields: NodeFields = {}): Promise<void> {
    await this.#client.create(nodes, node(name, fields));
    await this.resume(name);
  }

  /** The node falls silent. */
  lose(name: string): void {
    this.#renewedAt.delete(name);
  }

  /** The node reports Ready. Pods that were marked unready meanwhile stay so until `report`. */
  async resume(name: string): Promise<void> {
    const times = { lastHeartbeatTime: now(), lastTransitionTime: now() };
    const ready = { type: 'Ready', status: 'True', reason: 'KubeletReady', ...times };
    await this.#client.patch(
      nodes,
      { name },
      { status: { conditions: [ready] } },
      { type: 'merge', subresource: 'status' },
    );
    this.#renewedAt.set(name, Number.NEGATIVE_INFINITY);
  }

  async report(pod: Pod, state: PodState): Promise<void> {
    const { namespace, name = '', uid } = pod.metadata!;
    const patch = { metadata: { uid }, status: statusOf(pod, state) };
    await this.#client.patch(pods, { namespace, name }, patch, { type: 'strategic', subresource: 'status' });
  }

  async stop(): Promise<void> {
    this.#stopped = true;
    await this.#syncing;
  }

  async #sync(): Promise<void> {
    for (const [name, at] of this.#renewedAt)
      if (this.#clock.elapsed() - at >= leaseIntervalMs) await this.#renewLease(name);
    for (const pod of this.#pods.lister.list().filter(({ spec }) => this.#renewedAt.has(spec.nodeName ?? '')))
      await this.#syncPod(pod).catch((error: unknown) => {
        if (!isTooLate(error)) throw error;
      });
    this.#clock.after(syncIntervalMs, () => {
      if (!this.#stopped) this.#syncing = this.#sync();
    });
  }

  async #renewLease(name: string): Promise<void> {
    this.#renewedAt.set(name, this.#clock.elapsed());
    const metadata = { namespace: 'kube-node-lease', name };
    const spec = { holderIdentity: name, renewTime: new Date().toISOString().replace('Z', '000Z') };
    const lease = { apiVersion: 'coordination.k8s.io/v1', kind: 'Lease', metadata, spec };
    await this.#client.patch(leases, metadata, lease, { type: 'apply', fieldManager: 'kubelet' });
  }

  async #syncPod(pod: Pod): Promise<void> {
    const { namespace, name = '', uid, deletionTimestamp, deletionGracePeriodSeconds } = pod.metadata!;
    if (deletionTimestamp === undefined) {
      if (pod.status?.startTime === undefined && !hasEnded(pod)) await this.report(pod, this.starts(pod));
    } else if (!this.holds(pod)) {
      if (!hasEnded(pod)) await this.report(pod, 143);
      if (deletionGracePeriodSeconds !== 0)
        await this.#client.delete(pods, { namespace, name }, { gracePeriodSeconds: 0, preconditions: { uid } });
    }
  }
}

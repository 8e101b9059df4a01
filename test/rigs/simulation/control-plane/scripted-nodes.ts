import { isApiError } from '../../../../daemon/apimachinery/api-error.ts';
import { attachedVolumeName } from '../../../../daemon/apimachinery/attached-volume.ts';
import { isConditionTrue, isPodReady, isPodTerminal } from '../../../../daemon/apimachinery/conditions.ts';
import type { KubernetesObject, Resource } from '../../../../daemon/apimachinery/resource.ts';
import { node as newNode } from '../../../../daemon/apimachinery/testing/objects.ts';
import { formatMicroTime, formatTime } from '../../../../daemon/apimachinery/time.ts';
import type { Node, Pod } from '../../../../daemon/apimachinery/types/core-v1.ts';
import {
  leases,
  nodes,
  persistentvolumes,
  pods,
  volumeattachments,
} from '../../../../daemon/apimachinery/types/resources.ts';
import type { ApiClient } from '../../../../daemon/client/api-client.ts';
import { objectKey } from '../../../../daemon/controllers/object-key.ts';
import { nodeLossOf } from '../../../../daemon/node-loss/rules/node-loss.ts';
import {
  directoryRemoved,
  hasDeleteRequest,
  localPathOf,
} from '../../../../daemon/volumes/directories/rules/volume.ts';
import type { Random } from '../random.ts';
import { type ClusterState, isTerminating, volumesOf } from './cluster-state.ts';
import type { ScriptedDisk } from './scripted-disk.ts';
import { sleep } from './virtual-time.ts';

export const nodeNames: readonly string[] = ['n1', 'n2', 'n3', 'n4'];
/** A pod of this image runs, and never becomes ready. */
export const brokenImage = 'app:broken';
const heartbeatMs = 20_000;
const attacherFinalizer = 'example.com/attacher';

/** The kubelets and a CSI attacher. They see the true state, and take a seeded time for each step. */
export class ScriptedNodes {
  /** A node that is up registers itself; one that is not does nothing. */
  readonly up = new Set(nodeNames.slice(0, 3));
  readonly disks: ReadonlyMap<string, ScriptedDisk>;
  readonly #client: ApiClient;
  readonly #state: ClusterState;
  readonly #random: Random;
  readonly #inFlight = new Set<string>();
  readonly #heartbeats = setInterval(() => this.#beat(), heartbeatMs);
  #isAwake = false;
  #isStopped = false;
  #podCount = 0;

  constructor(client: ApiClient, state: ClusterState, random: Random, diskOf: (node: string) => ScriptedDisk) {
    this.disks = new Map(nodeNames.map((name) => [name, diskOf(name)]));
    this.#client = client;
    this.#state = state;
    this.#random = random;
    this.wake();
  }

  /** To be called when something has changed. */
  wake(): void {
    if (this.#isAwake) return;
    this.#isAwake = true;
    setTimeout(() => {
      this.#isAwake = false;
      if (!this.#isStopped) this.#sync();
    }, 200);
  }

  stop(): void {
    this.#isStopped = true;
    clearInterval(this.#heartbeats);
  }

  endPod(pod: Pod, phase: 'Succeeded' | 'Failed'): Promise<unknown> {
    const terminated = { exitCode: phase === 'Failed' ? 1 : 0, finishedAt: formatTime() };
    return this.#setStatus(pods, pod, { phase, ...readiness(pod, false, { terminated }) });
  }

  #sync(): void {
    for (const name of this.up) {
      const node = this.#state.get(nodes, name);
      const annotations = {
        'volumes.kubernetes.io/controller-managed-attach-detach': 'true',
        ...this.disks.get(name)!.annotations,
      };
      if (node) this.#syncNode(node);
      else this.#soon(name, 100, () => this.#client.create(nodes, newNode(name, { annotations })));
    }
    for (const volume of this.#state.list(persistentvolumes)) {
      if (!hasDeleteRequest(volume) || volume.status?.reason === directoryRemoved) continue;
      this.#keepHouse(localPathOf(volume)!.node);
    }
    this.#syncAttachments();
  }

  #keepHouse(name: string): void {
    if (this.up.has(name)) this.#soon(`disk of ${name}`, 5000, () => this.disks.get(name)!.keepHouse());
  }

  #syncAttachments(): void {
    for (const attachment of this.#state.list(volumeattachments)) {
      const { metadata, status } = attachment;
      const finalizers = isTerminating(attachment) ? [] : [attacherFinalizer];
      if (finalizers.length !== (metadata.finalizers?.length ?? 0)) {
        const next = { ...attachment, metadata: { ...metadata, finalizers } };
        this.#soon(metadata.uid!, 2000, () => this.#client.update(volumeattachments, next));
      } else if (!status?.attached)
        this.#soon(metadata.uid!, 2000, () => this.#setStatus(volumeattachments, attachment, { attached: true }));
    }
  }

  #syncNode(node: Node): void {
    const here = this.#state.list(pods).filter(({ spec }) => spec.nodeName === node.metadata.name);
    const volumesInUse = [...new Set(here.flatMap((pod) => (isPodTerminal(pod) ? [] : this.#disksOf(pod))))].sort();
    const isReady = isConditionTrue(node.status?.conditions, 'Ready') && nodeLossOf(node) === undefined;
    if (!isReady || String(volumesInUse) !== String(node.status?.volumesInUse ?? [])) {
      const conditions = [
        { type: 'Ready', status: 'True', lastHeartbeatTime: formatTime(), lastTransitionTime: formatTime() },
      ];
      this.#soon(node.metadata.uid!, 100, () =>
        this.#setStatus(nodes, node, { volumesInUse, ...(!isReady && { conditions }) }),
      );
    } else for (const pod of here) this.#syncPod(pod, node);
  }

  #syncPod(pod: Pod, node: Node): void {
    const { uid = '', deletionGracePeriodSeconds, finalizers } = pod.metadata;
    const isWell = pod.spec.containers[0]!.image !== brokenImage;
    if (isPodTerminal(pod)) {
      const options = { gracePeriodSeconds: 0, preconditions: { uid } };
      if (deletionGracePeriodSeconds || (isTerminating(pod) && !finalizers?.length))
        this.#soon(uid, 500, () => this.#client.delete(pods, objectKey(pod), options));
    } else if (isTerminating(pod)) {
      this.#soon(uid, this.#random.pick([500, 3000, 25_000]), () => this.endPod(pod, 'Failed'));
    } else if (pod.status?.phase !== 'Running' || isPodReady(pod) !== isWell) {
      const attached = node.status?.volumesAttached?.map(({ name }) => name) ?? [];
      if (this.#disksOf(pod).every((disk) => attached.includes(disk)))
        this.#soon(uid, 3000, () => this.#runPod(pod, isWell));
    } else if (pod.spec.restartPolicy === 'Never') {
      const end = (): Promise<unknown> => this.endPod(pod, this.#random.chance(0.2) ? 'Failed' : 'Succeeded');
      this.#soon(`${uid} ends`, this.#random.pick([1000, 20_000, 150_000]), end);
    }
  }

  async #runPod(pod: Pod, isReady: boolean): Promise<unknown> {
    if (!(await this.disks.get(pod.spec.nodeName!)!.admit(pod))) return;
    const count = ++this.#podCount;
    const { podIP = `10.244.${count >> 8}.${count & 255}`, startTime = formatTime() } = pod.status ?? {};
    const status = { phase: 'Running', podIP, podIPs: [{ ip: podIP }], startTime };
    return this.#setStatus(pods, pod, { ...status, ...readiness(pod, isReady, { running: { startedAt: startTime } }) });
  }

  #disksOf(pod: Pod): string[] {
    return volumesOf(pod, this.#state).flatMap(({ spec: { csi } }) =>
      csi ? attachedVolumeName(csi.driver, csi.volumeHandle) : [],
    );
  }

  #beat(): void {
    for (const name of this.up) {
      const old = this.#state.get(leases, name, 'kube-node-lease');
      const lease = {
        metadata: { name, namespace: 'kube-node-lease' },
        ...old,
        spec: { renewTime: formatMicroTime() },
      };
      void this.#client[old ? 'update' : 'create'](leases, lease).catch(unlessRefused);
      if (this.#state.list(persistentvolumes).some((volume) => localPathOf(volume)?.node === name))
        this.#keepHouse(name);
    }
  }

  #setStatus(resource: Resource, object: KubernetesObject & { status?: object }, status: object): Promise<unknown> {
    const next = { ...object, status: { ...object.status, ...status } };
    return this.#client.update(resource, next, { subresource: 'status' });
  }

  /** A step that was overtaken fails on its resource version, and is decided again. */
  #soon(key: string, maxMs: number, step: () => Promise<unknown>): void {
    if (this.#inFlight.has(key)) return;
    this.#inFlight.add(key);
    void sleep(this.#random.below(maxMs)).then(async () => {
      if (!this.#isStopped) await step().catch(unlessRefused);
      this.#inFlight.delete(key);
      this.wake();
    });
  }
}

function readiness({ spec, status }: Pod, ready: boolean, state: object): Pod['status'] {
  const others = status?.conditions?.filter(({ type }) => type !== 'Ready') ?? [];
  return {
    conditions: [...others, { type: 'Ready', status: ready ? 'True' : 'False', lastTransitionTime: formatTime() }],
    containerStatuses: spec.containers.map(({ name, image = '' }) => ({
      name,
      image,
      imageID: '',
      ready,
      restartCount: 0,
      state,
    })),
  };
}

/** Races, quotas and faults make requests fail. An invalid one is a mistake of the simulation's. */
export function unlessRefused(error: unknown): void {
  if (!isApiError(error) || isApiError(error, 'Invalid') || isApiError(error, 'BadRequest')) throw error;
}

import { isApiError, isTooLate, unlessNotFound } from '../../apimachinery/api-error.ts';
import {
  attachedVolumeName,
  claimNameOf,
  isExclusive,
  ownershipProblem,
  volumeAttachmentName,
} from '../../apimachinery/attached-volume.ts';
import { isHeld } from '../../apimachinery/balsa/successors.ts';
import { isConditionTrue, isNodeReady, isPodTerminal } from '../../apimachinery/conditions.ts';
import type {
  Node,
  ObjectReference,
  PersistentVolume,
  PersistentVolumeClaim,
  Pod,
  Volume,
} from '../../apimachinery/types/core-v1.ts';
import {
  csidrivers,
  nodes,
  persistentvolumeclaims,
  persistentvolumes,
  pods,
  volumeattachments,
} from '../../apimachinery/types/resources.ts';
import type { VolumeAttachment } from '../../apimachinery/types/storage-v1.ts';
import type { InformerHandler } from '../../client/informer.ts';
import type { WorkQueue } from '../../client/work-queue.ts';
import { errorMessage } from '../../lib/errors.ts';
import { KeyedMutex } from '../../lib/mutex.ts';
import type { ControllerContext } from '../controller-context.ts';
import { joinKey } from '../object-key.ts';
import { multiAttachMessage } from './multi-attach.ts';
import { claimKeys } from './volume-protection.ts';

/** How long a volume that no pod of a dead node wants any more may be mounted there before it is taken away all the same. */
const maxUnmountMs = 360_000;
const recheckMs = 10_000;
const outOfServiceTaint = 'node.kubernetes.io/out-of-service';

interface WantedVolume {
  readonly volume: PersistentVolume;
  readonly pods: Pod[];
}

const onChange = <T>(changed: (object: T) => void): InformerHandler<T> => ({
  onAdd: changed,
  onUpdate: changed,
  onDelete: changed,
});

/** Whether none of a pod's containers runs, nor will. */
function hasEnded(pod: Pod): boolean {
  const { initContainerStatuses = [], containerStatuses = [], ephemeralContainerStatuses = [] } = pod.status ?? {};
  const isRunning = [...initContainerStatuses, ...containerStatuses, ...ephemeralContainerStatuses].some(
    ({ state }) => state?.terminated === undefined && state?.waiting === undefined,
  );
  return isPodTerminal(pod) || (pod.metadata.deletionTimestamp !== undefined && !isRunning);
}

/**
 * Has volumes attached to the nodes whose pods use them, and detached when none does any more. What is attached is in the
 * API: one VolumeAttachment for each volume on a node, which the driver's own controller acts on. Keys are names of nodes.
 */
export function startAttachDetachController(context: ControllerContext, workers: number): void {
  new AttachDetach(context, workers);
}

class AttachDetach {
  readonly #context: ControllerContext;
  readonly #queue: WorkQueue;
  readonly #nodes;
  readonly #pods;
  readonly #claims;
  readonly #volumes;
  readonly #drivers;
  readonly #attachments;
  /** One node at a time decides about a volume, by its handle. */
  readonly #attaching = new KeyedMutex();
  /** When an attachment was first seen not to be wanted, in milliseconds. */
  readonly #unwantedSince = new Map<string, number>();
  /** Nodes that wait for a volume to leave another node. */
  readonly #waiting = new Set<string>();
  /** The last state of deleted nodes that still have attachments. */
  readonly #deletedNodes = new Map<string, Node>();
  /** Attachments whose pods have been told that they are there. */
  readonly #announced = new Set<string>();
  /** The failures that pods have been told of, by node and attachment. */
  readonly #told = new Map<string, Map<string, string>>();

  constructor(context: ControllerContext, workers: number) {
    this.#context = context;
    this.#queue = context.reconciler('attachdetach', workers, (name) => this.#sync(name));
    const add = (name: string | undefined): void => {
      if (name !== undefined && name !== '') this.#queue.add(name);
    };
    const nodeChanged = ({ metadata }: Node): void => add(metadata.name);
    this.#nodes = context.watch(nodes, {
      onAdd: nodeChanged,
      onUpdate: (node, old) => {
        if (matters(node) !== matters(old)) nodeChanged(node);
      },
      onDelete: (node) => {
        this.#deletedNodes.set(node.metadata.name ?? '', node);
        nodeChanged(node);
      },
    });
    const podChanged = (pod: Pod): void => {
      if (claimKeys(pod).length > 0) add(pod.spec.nodeName);
    };
    this.#pods = context.watch(pods, onChange(podChanged));
    this.#pods.addIndex('node', (pod) => [pod.spec.nodeName ?? '']);
    this.#pods.addIndex('claim', claimKeys);
    const claimChanged = ({ namespace, name = '' }: ObjectReference = {}): void =>
      this.#pods.lister.byIndex('claim', joinKey(namespace, name)).forEach(podChanged);
    this.#claims = context.watch(
      persistentvolumeclaims,
      onChange<PersistentVolumeClaim>(({ metadata }) => claimChanged(metadata)),
    );
    this.#volumes = context.watch(
      persistentvolumes,
      onChange<PersistentVolume>(({ spec }) => claimChanged(spec.claimRef)),
    );
    this.#drivers = context.watch(
      csidrivers,
      onChange(() => this.#nodes.lister.list().forEach(nodeChanged)),
    );
    this.#attachments = context.watch(volumeattachments, {
      ...onChange<VolumeAttachment>(({ spec }) => add(spec.nodeName)),
      onDelete: ({ metadata: { name = '' }, spec }) => {
        this.#unwantedSince.delete(name);
        this.#announced.delete(name);
        for (const node of [spec.nodeName, ...this.#waiting]) add(node);
      },
    });
    this.#attachments.addIndex('node', ({ spec }) => [spec.nodeName]);
    this.#attachments.addIndex('volume', ({ spec }) => [spec.source.persistentVolumeName ?? '']);
  }

  async #sync(nodeName: string): Promise<void> {
    const wanted = this.#wantedOn(nodeName);
    const present = this.#attachments.lister.byIndex('node', nodeName).filter((one) => this.#isOurs(one));
    this.#waiting.delete(nodeName);
    if (present.length === 0 || this.#nodes.lister.get(nodeName)) this.#deletedNodes.delete(nodeName);
    const told = this.#told.get(nodeName);
    for (const name of told?.keys() ?? []) if (!wanted.has(name)) told?.delete(name);
    if (told?.size === 0) this.#told.delete(nodeName);
    const unwanted = present.filter(({ metadata }) => !wanted.has(metadata.name ?? ''));
    for (const { metadata } of present)
      if (wanted.has(metadata.name ?? '')) this.#unwantedSince.delete(metadata.name ?? '');
    const leaving = unwanted.filter((attachment) => this.#mayLeave(attachment, nodeName));
    const attached = present.filter(
      (one) => one.status?.attached === true && one.metadata.deletionTimestamp === undefined && !leaving.includes(one),
    );
    // The Node's status is updated before a volume is detached, so that the kubelet does not begin to mount it.
    const before = await this.#report(nodeName, attached);
    for (const attachment of attached) {
      const name = attachment.metadata.name ?? '';
      const want = wanted.get(name);
      if (want !== undefined && !this.#announced.has(name) && !before.has(this.#nameOf(attachment) ?? ''))
        this.#announce(name, want);
    }
    // A volume that fails holds up no other.
    const results = await Promise.allSettled([
      ...leaving.map((attachment) => this.#detach(attachment, nodeName)),
      ...[...wanted].map(([name, want]) =>
        this.#attaching.run(want.volume.spec.csi?.volumeHandle ?? '', () => this.#attach(name, want, nodeName)),
      ),
    ]);
    for (const result of results) if (result.status === 'rejected') throw result.reason;
  }

  #announce(name: string, { volume, pods: users }: WantedVolume): void {
    this.#announced.add(name);
    const message = `AttachVolume.Attach succeeded for volume "${volume.metadata.name}" `;
    for (const pod of users) this.#context.event(pods, pod, 'Normal', 'SuccessfulAttachVolume', message);
  }

  /** The volumes that pods of a node need to have attached, by the names of their attachments. */
  #wantedOn(nodeName: string): Map<string, WantedVolume> {
    const wanted = new Map<string, WantedVolume>();
    for (const pod of this.#pods.lister.byIndex('node', nodeName)) {
      // A successor must not take the volume while its predecessor may need it again.
      if (hasEnded(pod) || isHeld(pod)) continue;
      for (const source of pod.spec.volumes ?? []) {
        const volume = this.#boundVolume(pod, source);
        const csi = volume?.spec.csi;
        if (volume === undefined || csi === undefined) continue;
        if (this.#drivers.lister.get(csi.driver)?.spec.attachRequired === false) continue;
        const name = volumeAttachmentName(csi.driver, csi.volumeHandle, nodeName);
        const users = wanted.get(name)?.pods ?? [];
        wanted.set(name, { volume, pods: [...users, pod] });
      }
    }
    return wanted;
  }

  #boundVolume(pod: Pod, source: Volume): PersistentVolume | undefined {
    const { namespace, name = '' } = pod.metadata;
    const claim = this.#claims.lister.get(joinKey(namespace, claimNameOf(name, source) ?? ''));
    if (claim?.status?.phase !== 'Bound' || ownershipProblem(pod, source, claim) !== undefined) return undefined;
    const volume = this.#volumes.lister.get(claim.spec.volumeName ?? '');
    return volume?.spec.claimRef?.uid === claim.metadata.uid ? volume : undefined;
  }

  /** Attachments that others have made, for purposes of their own, have other names. */
  #isOurs({ metadata, spec }: VolumeAttachment): boolean {
    const csi = this.#volumes.lister.get(spec.source.persistentVolumeName ?? '')?.spec.csi;
    if (csi === undefined) return /^csi-[0-9a-f]{64}$/.test(metadata.name ?? '');
    return metadata.name === volumeAttachmentName(csi.driver, csi.volumeHandle, spec.nodeName);
  }

  /** As the node's status lists the volume. Without its PersistentVolume, the handle is known only from that status. */
  #nameOf(
    { metadata, spec }: VolumeAttachment,
    node: Node | undefined = this.#nodes.lister.get(spec.nodeName),
  ): string | undefined {
    const csi = this.#volumes.lister.get(spec.source.persistentVolumeName ?? '')?.spec.csi;
    if (csi !== undefined) return attachedVolumeName(csi.driver, csi.volumeHandle);
    const prefix = attachedVolumeName(spec.attacher, '');
    return node?.status?.volumesInUse?.find(
      (name) => volumeAttachmentName(spec.attacher, name.slice(prefix.length), spec.nodeName) === metadata.name,
    );
  }

  /** Whether a volume can be taken from a node now; if not, the node is looked at again in time. */
  #mayLeave(attachment: VolumeAttachment, nodeName: string): boolean {
    const { name = '', deletionTimestamp } = attachment.metadata;
    if (deletionTimestamp !== undefined) return false;
    const node = this.#nodes.lister.get(nodeName);
    const since = this.#unwantedSince.getOrInsert(name, this.#context.clock.elapsed());
    const lastSeen = node ?? this.#deletedNodes.get(nodeName);
    if (lastSeen !== undefined && !this.#isInUse(attachment, lastSeen)) return true;
    const left = since + maxUnmountMs - this.#context.clock.elapsed();
    if (this.#isForced(attachment, node)) {
      this.#context.logger.warn(
        { node: nodeName, attachment: name },
        'force-detaching a volume that a lost node has not unmounted',
      );
      return true;
    }
    if (left > 0) this.#queue.addAfter(nodeName, left);
    return false;
  }

  #isInUse(attachment: VolumeAttachment, node: Node): boolean {
    return node.status?.volumesInUse?.includes(this.#nameOf(attachment, node) ?? '') === true;
  }

  /** The node will not unmount it: it has been given up, or has been silent for too long. */
  #isForced({ metadata }: VolumeAttachment, node: Node | undefined): boolean {
    if (node?.spec?.taints?.some(({ key }) => key === outOfServiceTaint) === true) return true;
    const since = this.#unwantedSince.get(metadata.name ?? '') ?? this.#context.clock.elapsed();
    const isHealthy = isNodeReady(node);
    return !isHealthy && this.#context.clock.elapsed() - since >= maxUnmountMs;
  }

  /** Writes the attached volumes into the Node's status. Returns the previous ones. */
  async #report(nodeName: string, attached: readonly VolumeAttachment[]): Promise<ReadonlySet<string>> {
    const node = this.#nodes.lister.get(nodeName);
    const old = node?.status?.volumesAttached?.map(({ name }) => name) ?? [];
    const next = attached.flatMap((attachment) => this.#nameOf(attachment) ?? []).sort();
    if (node !== undefined && JSON.stringify([...old].sort()) !== JSON.stringify(next)) {
      const volumesAttached = next.length === 0 ? null : next.map((name) => ({ name, devicePath: '' }));
      await this.#context.client.patch(
        nodes,
        { name: nodeName },
        { status: { volumesAttached } },
        { type: 'merge', subresource: 'status' },
      );
    }
    return new Set(old);
  }

  async #detach(attachment: VolumeAttachment, nodeName: string): Promise<void> {
    const { name = '', uid = '' } = attachment.metadata;
    // The node may have begun to use it before it learned that it is to go.
    const node = await unlessNotFound(this.#context.client.get(nodes, { name: nodeName }));
    if (node !== undefined && this.#isInUse(attachment, node) && !this.#isForced(attachment, node))
      return this.#queue.addAfter(nodeName, recheckMs);
    // The cached node lacked an earlier report, so the volume has not been withdrawn yet.
    if (node?.status?.volumesAttached?.some((one) => one.name === this.#nameOf(attachment, node))) return;
    try {
      await this.#context.client.delete(volumeattachments, { name }, { preconditions: { uid } });
    } catch (error) {
      if (!isTooLate(error)) throw error;
    }
  }

  async #attach(name: string, { volume, pods: users }: WantedVolume, nodeName: string): Promise<void> {
    const volumeName = volume.metadata.name ?? '';
    const told = this.#told.getOrInsert(nodeName, new Map<string, string>());
    const warnOnce = (failure: string, message: (pod: Pod) => string): void => {
      const report = `${failure} ${users.map(({ metadata }) => metadata.uid)}`;
      if (told.get(name) === report) return;
      told.set(name, report);
      for (const pod of users) this.#context.event(pods, pod, 'Warning', 'FailedAttachVolume', message(pod));
    };
    const failed = (problem: string, time = ''): void =>
      warnOnce(`${time} ${problem}`, () => `AttachVolume.Attach failed for volume "${volumeName}" : ${problem}`);
    const present = this.#attachments.lister.get(name);
    if (present !== undefined) {
      const { attachError, attached } = present.status ?? {};
      if (present.metadata.deletionTimestamp !== undefined) failed('volume attachment is being deleted');
      else if (attached !== true && attachError?.message) failed(attachError.message, attachError.time ?? '');
      else told.delete(name);
      return;
    }
    if (this.#nodes.lister.get(nodeName) === undefined) return;
    const elsewhere = isExclusive(volume) ? await this.#attachedElsewhere(volume, nodeName) : [];
    if (elsewhere.length > 0) {
      // The informer may never report an attachment that only the fresh list had.
      this.#queue.addAfter(nodeName, recheckMs);
      this.#waiting.add(nodeName);
      const others = elsewhere.flatMap(({ spec }) => this.#usersOf(volume, spec.nodeName));
      warnOnce('multi-attach', (pod) => multiAttachMessage(volumeName, pod, others));
      return;
    }
    try {
      await this.#context.client.create(volumeattachments, {
        apiVersion: 'storage.k8s.io/v1',
        kind: 'VolumeAttachment',
        metadata: { name },
        spec: { attacher: volume.spec.csi?.driver ?? '', nodeName, source: { persistentVolumeName: volumeName } },
      });
    } catch (error) {
      if (isApiError(error, 'AlreadyExists')) return;
      failed(errorMessage(error));
      throw error;
    }
  }

  /** Only a fresh list proves that no other attachment exists, because the cache may lack a new one. */
  async #attachedElsewhere(volume: PersistentVolume, nodeName: string): Promise<VolumeAttachment[]> {
    const { driver = '', volumeHandle = '' } = volume.spec.csi ?? {};
    const isElsewhere = ({ metadata, spec }: VolumeAttachment): boolean => {
      if (spec.nodeName === nodeName || spec.attacher !== driver) return false;
      // Several PersistentVolumes may name one disk.
      const csi = this.#volumes.lister.get(spec.source.persistentVolumeName ?? '')?.spec.csi;
      return csi
        ? csi.volumeHandle === volumeHandle
        : metadata.name === volumeAttachmentName(driver, volumeHandle, spec.nodeName);
    };
    const cached = this.#attachments.lister.byIndex('volume', volume.metadata.name ?? '').filter(isElsewhere);
    return cached.length > 0 ? cached : (await this.#context.client.list(volumeattachments)).items.filter(isElsewhere);
  }

  #usersOf({ spec }: PersistentVolume, nodeName: string): Pod[] {
    const key = joinKey(spec.claimRef?.namespace, spec.claimRef?.name ?? '');
    return this.#pods.lister.byIndex('claim', key).filter((pod) => pod.spec.nodeName === nodeName && !hasEnded(pod));
  }
}

/** Returns the fields of a Node that affect attaching and detaching. Heartbeats do not. */
function matters({ spec, status }: Node): string {
  const { volumesInUse, volumesAttached, conditions } = status ?? {};
  return JSON.stringify([volumesInUse, volumesAttached, spec?.taints, isConditionTrue(conditions, 'Ready')]);
}

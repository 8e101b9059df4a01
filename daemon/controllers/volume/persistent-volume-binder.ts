import { isPodTerminal } from '../../apimachinery/conditions.ts';
import { defaultClassName, defaultStorageClassAnnotations } from '../../apimachinery/default-class.ts';
import { keyOf } from '../../apimachinery/object-key.ts';
import type { Node, PersistentVolume, PersistentVolumeClaim, Pod } from '../../apimachinery/types/core-v1.ts';
import {
  deployments,
  nodes,
  persistentvolumeclaims,
  persistentvolumes,
  pods,
  storageclasses,
} from '../../apimachinery/types/resources.ts';
import type { StorageClass } from '../../apimachinery/types/storage-v1.ts';
import {
  availableVolumes,
  bindCompleted,
  classOf,
  hasVolumeMode,
  isReservedFor,
  mismatch,
  namesClass,
  provisionedBy,
  reservedVolume,
  selectedNode,
} from '../../apimachinery/volume-match.ts';
import type { Informer } from '../../client/informer.ts';
import type { WorkQueue } from '../../client/work-queue.ts';
import {
  clonedClaimOf,
  isRancherProvisioner,
  LocalPathReclaimer,
  tellClassPaths,
} from '../../volumes/directories/leader/index.ts';
import { generationOf, localPathOf } from '../../volumes/directories/rules/volume.ts';
import { replicatesVolumes, whyClusterCannotReplicate } from '../../volumes/replication/rules/placement.ts';
import type { ControllerContext } from '../controller-context.ts';
import { readFresh } from '../node/read-fresh.ts';
import { joinKey, objectKey } from '../object-key.ts';
import { bindClaim, setClaimPhase, setVolumePhase, unbindVolume } from './binding-writes.ts';
import { provision } from './provision.ts';
import { claimKeys } from './volume-protection.ts';

/** A claim reports that it waits for a pod only if the scheduler has not selected a node by then. */
const unscheduledReportMs = 1000;
const recheckMs = 15_000;

/** Binds claims and volumes to each other, one to one, and has volumes made for claims whose class says how. */
export function startPersistentVolumeBinder(context: ControllerContext): void {
  new PersistentVolumeBinder(context);
  tellClassPaths(context);
}

class PersistentVolumeBinder {
  readonly #context: ControllerContext;
  readonly #claims: Informer<PersistentVolumeClaim>;
  readonly #volumes: Informer<PersistentVolume>;
  readonly #classes: Informer<StorageClass>;
  readonly #pods: Informer<Pod>;
  readonly #nodes: Informer<Node>;
  readonly #claimQueue: WorkQueue;
  readonly #volumeQueue: WorkQueue;
  readonly #localPaths: LocalPathReclaimer;

  constructor(context: ControllerContext) {
    this.#context = context;
    this.#claimQueue = context.reconciler('claims', 1, (key) => this.#syncClaim(key));
    this.#volumeQueue = context.reconciler('volumes', 1, (key) => this.#syncVolume(key));
    this.#localPaths = new LocalPathReclaimer(context, (key, afterMs) => this.#volumeQueue.addAfter(key, afterMs));
    this.#nodes = context.watch(nodes, {});
    const claimChanged = (claim: PersistentVolumeClaim): void => {
      this.#claimQueue.add(keyOf(claim));
      for (const volume of this.#volumes.lister.byIndex('claim', keyOf(claim))) this.#volumeQueue.add(keyOf(volume));
      for (const clone of this.#claims.lister.byIndex('cloned', keyOf(claim))) this.#claimQueue.add(keyOf(clone));
    };
    this.#claims = context.watch(persistentvolumeclaims, {
      onAdd: claimChanged,
      onUpdate: claimChanged,
      onDelete: claimChanged,
    });
    const volumeChanged = (volume: PersistentVolume): void => {
      this.#volumeQueue.add(keyOf(volume));
      for (const claim of this.#claims.lister.byIndex('volume', keyOf(volume))) this.#claimQueue.add(keyOf(claim));
      const reference = volume.spec?.claimRef;
      if (reference !== undefined) this.#claimQueue.add(joinKey(reference.namespace, reference.name ?? ''));
      else this.#queueUnboundClaims(classOf(volume));
    };
    this.#volumes = context.watch(persistentvolumes, {
      onAdd: volumeChanged,
      onUpdate: volumeChanged,
      onDelete: volumeChanged,
    });
    this.#classes = context.watch(storageclasses, {
      onAdd: (storageClass) => this.#queueUnboundClaims(storageClass.metadata.name ?? ''),
      onUpdate: (storageClass) => this.#queueUnboundClaims(storageClass.metadata.name ?? ''),
    });
    if (context.settings.k3sNames)
      context.watch(deployments, {
        onDelete: (deployment) => {
          if (!isRancherProvisioner(deployment)) return;
          for (const claim of this.#claims.lister.byIndex('volume', '')) this.#claimQueue.add(keyOf(claim));
        },
      });
    this.#pods = context.watch(pods, {
      onAdd: (pod) => {
        if (!pod.spec.nodeName) for (const key of claimKeys(pod)) this.#claimQueue.addAfter(key, unscheduledReportMs);
      },
    });
    this.#pods.addIndex('claim', claimKeys);
    this.#claims.addIndex('volume', ({ spec }) => [spec.volumeName ?? '']);
    this.#claims.addIndex('cloned', (claim) => {
      const name = claim.spec.volumeName ? undefined : clonedClaimOf(claim);
      return name === undefined ? [] : [joinKey(claim.metadata.namespace, name)];
    });
    this.#volumes.addIndex('claim', ({ spec: { claimRef } }) =>
      claimRef ? [joinKey(claimRef.namespace, claimRef.name ?? '')] : [],
    );
  }

  #queueUnboundClaims(className: string): void {
    for (const claim of this.#claims.lister.byIndex('volume', ''))
      if (classOf(claim) === className || !namesClass(claim)) this.#claimQueue.add(keyOf(claim));
  }

  #claimEvent(claim: PersistentVolumeClaim, type: 'Normal' | 'Warning', reason: string, message: string): void {
    this.#context.event(persistentvolumeclaims, claim, type, reason, message);
  }

  async #syncClaim(key: string): Promise<void> {
    const claim = this.#claims.lister.get(key);
    if (claim === undefined) return;
    if (claim.metadata.annotations?.[bindCompleted] !== undefined) await this.#syncBoundClaim(claim);
    else if ((claim.spec.volumeName ?? '') === '') await this.#findOrMake(claim);
    else await this.#bindToNamed(claim);
  }

  async #findOrMake(claim: PersistentVolumeClaim): Promise<void> {
    const storageClass = this.#classes.lister.get(classOf(claim));
    const isDelayed = storageClass?.volumeBindingMode === 'WaitForFirstConsumer';
    // Only the scheduler chooses a free volume for a delayed claim: it knows where the pod can run.
    const volume =
      reservedVolume(claim, this.#volumes.lister.byIndex('claim', keyOf(claim))) ??
      (isDelayed ? undefined : bestVolume(claim, this.#volumes.lister.list()));
    if (volume !== undefined) return this.#bind(volume, claim);
    if (claim.status?.phase !== 'Pending') return setClaimPhase(this.#context, claim, 'Pending');
    if (isDelayed && claim.metadata.annotations?.[selectedNode] === undefined)
      return this.#reportDelay(claim, storageClass);
    const node = this.#nodes.lister.get(claim.metadata.annotations?.[selectedNode] ?? '');
    if (classOf(claim) !== '') return provision(this.#context, claim, storageClass, node);
    const storageClassName = defaultClassName(this.#classes.lister.list(), defaultStorageClassAnnotations);
    if (storageClassName === undefined || namesClass(claim)) {
      const message = 'no persistent volumes available for this claim and no storage class is set';
      return this.#claimEvent(claim, 'Normal', 'FailedBinding', message);
    }
    await this.#context.client.update(persistentvolumeclaims, { ...claim, spec: { ...claim.spec, storageClassName } });
  }

  #reportDelay(claim: PersistentVolumeClaim, storageClass: StorageClass): void {
    const obstacle =
      replicatesVolumes(storageClass) && whyClusterCannotReplicate(this.#nodes.lister.list(), storageClass);
    if (obstacle) this.#claimEvent(claim, 'Warning', 'ProvisioningFailed', obstacle);

    const names = this.#pods.lister
      .byIndex('claim', keyOf(claim))
      .filter((pod) => !pod.spec.nodeName && !isPodTerminal(pod))
      .map(({ metadata }) => metadata.name);
    const [reason, message] =
      names.length === 0
        ? ['WaitForFirstConsumer', 'waiting for first consumer to be created before binding']
        : ['WaitForPodScheduled', `waiting for pod${names.length > 1 ? 's' : ''} ${names.join()} to be scheduled`];
    this.#claimEvent(claim, 'Normal', reason, message);
  }

  /** A volume is taken only for a claim that is current: one that is gone or has another volume would have it reclaimed. */
  async #bind(volume: PersistentVolume, claim: PersistentVolumeClaim): Promise<void> {
    if (volume.spec.claimRef?.uid !== claim.metadata.uid) {
      const current = await readFresh(this.#context.client, persistentvolumeclaims, objectKey(claim));
      if (current?.metadata.resourceVersion !== claim.metadata.resourceVersion) return;
    }
    await bindClaim(this.#context, volume, claim);
  }

  /** The user, or a bind cut short, names the volume. */
  async #bindToNamed(claim: PersistentVolumeClaim): Promise<void> {
    const volume = this.#volumes.lister.get(claim.spec.volumeName ?? '');
    const reference = volume?.spec?.claimRef;
    const problem = volume !== undefined && reference === undefined ? mismatch(volume, claim) : undefined;
    if (problem !== undefined) {
      const message = `Cannot bind to requested volume "${claim.spec.volumeName}": ${problem}`;
      this.#claimEvent(claim, 'Warning', 'VolumeMismatch', message);
      return setClaimPhase(this.#context, claim, 'Pending');
    }
    if (volume !== undefined && (reference === undefined || isReservedFor(reference, claim))) {
      return this.#bind(volume, claim);
    }
    if (volume !== undefined) {
      const taken = `volume "${volume.metadata.name}" already bound to a different claim.`;
      this.#claimEvent(claim, 'Warning', 'FailedBinding', taken);
    }
    await setClaimPhase(this.#context, claim, 'Pending');
  }

  async #syncBoundClaim(claim: PersistentVolumeClaim): Promise<void> {
    const name = claim.spec.volumeName ?? '';
    const cached = this.#volumes.lister.get(name);
    const isIntact = cached?.spec.claimRef?.uid === claim.metadata.uid;
    const volume =
      isIntact || name === '' ? cached : await readFresh(this.#context.client, persistentvolumes, { name });
    if (cached === undefined && volume !== undefined) this.#claimQueue.addAfter(keyOf(claim), recheckMs);
    if (name === '' || volume === undefined) {
      const what = name === '' ? 'reference to PersistentVolume' : 'its PersistentVolume';
      await this.#lose(claim, 'ClaimLost', `Bound claim has lost ${what}. Data on the volume is lost!`);
      return;
    }
    const reference = volume.spec?.claimRef;
    if (reference === undefined || isReservedFor(reference, claim)) {
      return this.#bind(volume, claim);
    }
    const message = 'Two claims are bound to the same volume, this one is bound incorrectly';
    await this.#lose(claim, 'ClaimMisbound', message);
  }

  async #lose(claim: PersistentVolumeClaim, reason: string, message: string): Promise<void> {
    if (claim.status?.phase !== 'Lost') this.#claimEvent(claim, 'Warning', reason, message);
    await setClaimPhase(this.#context, claim, 'Lost');
  }

  async #syncVolume(key: string): Promise<void> {
    const volume = this.#volumes.lister.get(key);
    if (volume === undefined || (await this.#localPaths.updateMetadata(volume))) return;
    const reference = volume.spec?.claimRef;
    if (reference === undefined || (reference.uid ?? '') === '') {
      await setVolumePhase(this.#context, volume, 'Available');
      return;
    }
    const claim = await this.#claimOf(volume);
    if (claim === undefined || claim.metadata.uid !== reference.uid)
      return isCreatedFromSaved(volume) ? this.#reserveByName(volume) : this.#release(volume);
    if (claim.spec.volumeName === volume.metadata.name) {
      await setVolumePhase(this.#context, volume, 'Bound');
    } else if ((claim.spec.volumeName ?? '') === '') {
      if (hasVolumeMode(volume, claim)) this.#claimQueue.add(keyOf(claim));
      else this.#reportVolumeMode(volume, claim);
    } else if (volume.metadata.annotations?.[provisionedBy] !== undefined && reclaimPolicy(volume) === 'Delete') {
      // Made for a claim that has found another one meanwhile.
      await this.#release(volume);
    } else {
      await unbindVolume(this.#context, volume);
    }
  }

  #reportVolumeMode(volume: PersistentVolume, claim: PersistentVolumeClaim): void {
    const message = `Cannot bind PersistentVolume "${keyOf(volume)}" to PersistentVolumeClaim "${claim.metadata.name}" due to incompatible volumeMode.`;
    this.#context.event(persistentvolumes, volume, 'Warning', 'VolumeMismatch', message);
    this.#claimEvent(claim, 'Warning', 'VolumeMismatch', message);
  }

  /** Only a fresh read shows that a claim is gone: the caches of the two kinds keep no common time. */
  async #claimOf(volume: PersistentVolume): Promise<PersistentVolumeClaim | undefined> {
    const { namespace = '', name = '', uid } = volume.spec.claimRef ?? {};
    const cached = this.#claims.lister.get(joinKey(namespace, name));
    if (cached?.metadata.uid === uid) return cached;
    const claim = await readFresh(this.#context.client, persistentvolumeclaims, { namespace, name });
    // The informer may never report the deletion of a claim that it has not seen.
    if (claim?.metadata.uid === uid) this.#volumeQueue.addAfter(keyOf(volume), recheckMs);
    return claim;
  }

  /** The volume's claim was not deleted in this cluster, so the volume waits for a claim of that name. */
  async #reserveByName(volume: PersistentVolume): Promise<void> {
    const { uid: _, resourceVersion: __, ...claimRef } = volume.spec.claimRef ?? {};
    await this.#context.client.update(persistentvolumes, { ...volume, spec: { ...volume.spec, claimRef } });
  }

  async #release(volume: PersistentVolume): Promise<void> {
    const problem = whyNotReclaimed(volume);
    // An external provisioner may have set Failed; a local-path volume fails only by its policy, which can change.
    if (volume.status?.phase === 'Failed' && (problem !== undefined || localPathOf(volume) === undefined)) return;
    if (problem === undefined) return this.#localPaths.reclaim(await setVolumePhase(this.#context, volume, 'Released'));
    const message = `${problem}: its data stays until you remove it`;
    await setVolumePhase(this.#context, volume, 'Failed', message);
    this.#context.event(persistentvolumes, volume, 'Warning', `VolumeFailed${reclaimPolicy(volume)}`, message);
  }
}

/** A local-path volume that has had files, but as this object has never been bound: somebody has applied its saved YAML. */
const isCreatedFromSaved = (volume: PersistentVolume): boolean =>
  (volume.status?.phase ?? 'Pending') === 'Pending' && generationOf(volume) > 0 && localPathOf(volume) !== undefined;

/** The smallest of those with the fewest access modes, which leaves shareable volumes to the claims that need them. */
function bestVolume(claim: PersistentVolumeClaim, volumes: readonly PersistentVolume[]): PersistentVolume | undefined {
  const modeCount = ({ spec }: PersistentVolume): number => new Set(spec.accessModes).size;
  return availableVolumes(claim, volumes).sort((a, b) => modeCount(a) - modeCount(b))[0];
}

/** Only the provisioner of a volume deletes it, and nothing empties one. */
function whyNotReclaimed(volume: PersistentVolume): string | undefined {
  const policy = reclaimPolicy(volume);
  if (policy === 'Recycle') return 'the policy Recycle is not supported';
  const hasProvisioner = volume.spec.csi !== undefined || volume.metadata.annotations?.[provisionedBy] !== undefined;
  return policy === 'Delete' && !hasProvisioner ? 'no provisioner made this volume' : undefined;
}

function reclaimPolicy(volume: PersistentVolume): string {
  return volume.spec?.persistentVolumeReclaimPolicy ?? 'Retain';
}

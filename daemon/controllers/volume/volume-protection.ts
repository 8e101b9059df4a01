import { unlessNotFound } from '../../apimachinery/api-error.ts';
import { claimNameOf, ownershipProblem } from '../../apimachinery/attached-volume.ts';
import { isConditionTrue, isPodTerminal, withCondition } from '../../apimachinery/conditions.ts';
import { keyOf } from '../../apimachinery/object-key.ts';
import type { KubernetesObject, Resource } from '../../apimachinery/resource.ts';
import type { PersistentVolume, PersistentVolumeClaim, Pod } from '../../apimachinery/types/core-v1.ts';
import {
  persistentvolumeclaims,
  persistentvolumes,
  pods,
  volumeattributesclasses,
} from '../../apimachinery/types/resources.ts';
import type { ControllerContext } from '../controller-context.ts';
import { joinKey } from '../object-key.ts';
import { isTerminating } from '../workload/pod-state.ts';

export const claimFinalizer = 'kubernetes.io/pvc-protection';
const volumeFinalizer = 'kubernetes.io/pv-protection';

/** For a user that only a fresh list had: the informer may never report its deletion. */
const recheckMs = 10_000;

const usageConditions = {
  used: { type: 'Unused', status: 'False', reason: 'PodUsingPVC', message: 'A pod is currently referencing this PVC' },
  unused: {
    type: 'Unused',
    status: 'True',
    reason: 'NoPodsUsingPVC',
    message: 'No pods are currently referencing this PVC',
  },
} as const;

/** Keeps claims that a pod uses, though they have been deleted, until no pod does. Also keeps their condition `Unused`. */
export function startClaimProtection(context: ControllerContext, workers: number): void {
  const queue = context.reconciler('pvcprotection', workers, async (key) => {
    const claim = claims.lister.get(key);
    if (claim === undefined) return;
    await protect(context, persistentvolumeclaims, claim, claimFinalizer, () => {
      const uses = (pod: Pod): boolean => usesClaim(pod, claim);
      return hasCachedPod(claim, uses) || hasUnseenPod(claim, uses);
    });
    // A write before the claim is bound would conflict with those of the binder.
    const isSettled = claim.status?.phase === 'Bound' && claim.metadata.finalizers?.includes(claimFinalizer);
    if (isSettled && !isTerminating(claim)) await reportUsage(claim);
  });
  const enqueue = (claim: PersistentVolumeClaim): void => queue.add(keyOf(claim));
  const claims = context.watch(persistentvolumeclaims, { onAdd: enqueue, onUpdate: enqueue });
  const podChanged = (pod: Pod): void => {
    for (const key of claimKeys(pod)) queue.add(key);
  };
  const podInformer = context.watch(pods, { onAdd: podChanged, onUpdate: podChanged, onDelete: podChanged });
  podInformer.addIndex('claim', claimKeys);

  function hasCachedPod(claim: PersistentVolumeClaim, uses: (pod: Pod) => boolean): boolean {
    return podInformer.lister.byIndex('claim', keyOf(claim)).some(uses);
  }

  async function hasUnseenPod(claim: PersistentVolumeClaim, uses: (pod: Pod) => boolean): Promise<boolean> {
    const { items } = await context.client.list(pods, { namespace: claim.metadata.namespace ?? '' });
    const isUsed = items.some(uses);
    if (isUsed) queue.addAfter(keyOf(claim), recheckMs);
    return isUsed;
  }

  /** People delete claims by this condition, so it turns true only after a fresh list of the pods. */
  async function reportUsage(claim: PersistentVolumeClaim): Promise<void> {
    const needs = (pod: Pod): boolean => !isPodTerminal(pod) && namesClaim(pod, claim);
    const before = claim.status?.conditions;
    const wasUnused = isConditionTrue(before, 'Unused');
    const isUsed = hasCachedPod(claim, needs) || (!wasUnused && (await hasUnseenPod(claim, needs)));
    const conditions = withCondition(before, usageConditions[isUsed ? 'used' : 'unused'], context.now());
    if (conditions === before) return;
    const reported = { ...claim, status: { ...claim.status, conditions } };
    await unlessNotFound(context.client.update(persistentvolumeclaims, reported, { subresource: 'status' }));
  }
}

/** Keeps volumes that are bound, though they have been deleted, until their claim is gone. */
export function startVolumeProtection(context: ControllerContext, workers: number): void {
  const queue = context.reconciler('pvprotection', workers, async (key) => {
    const volume = volumes.lister.get(key);
    if (volume === undefined) return;
    await protect(context, persistentvolumes, volume, volumeFinalizer, () => volume.status?.phase === 'Bound');
  });
  const enqueue = (volume: PersistentVolume): void => queue.add(keyOf(volume));
  const volumes = context.watch(persistentvolumes, { onAdd: enqueue, onUpdate: enqueue });
}

/** Keeps classes of volume attributes, though they have been deleted, until no claim or volume names them. */
export function startAttributesClassProtection(context: ControllerContext, workers: number): void {
  const queue = context.reconciler('vacprotection', workers, async (name) => {
    const attributes = classes.lister.get(name);
    if (attributes === undefined) return;
    await protect(context, volumeattributesclasses, attributes, 'kubernetes.io/vac-protection', async () => {
      const uses = (user: AttributesUser): boolean => attributesClassesOf(user).includes(name);
      if (claims.lister.list().some(uses) || volumes.lister.list().some(uses)) return true;
      queue.addAfter(name, recheckMs);
      const lists = [await context.client.list(persistentvolumeclaims), await context.client.list(persistentvolumes)];
      return lists.some(({ items }) => items.some(uses));
    });
  });
  const enqueue = (attributes: KubernetesObject): void => queue.add(keyOf(attributes));
  const classes = context.watch(volumeattributesclasses, { onAdd: enqueue, onUpdate: enqueue });
  const release = (user: AttributesUser): void => {
    for (const name of attributesClassesOf(user)) if (name) queue.add(name);
  };
  const claims = context.watch(persistentvolumeclaims, { onUpdate: (_claim, old) => release(old), onDelete: release });
  const volumes = context.watch<PersistentVolume>(persistentvolumes, {
    onUpdate: (_volume, old) => release(old),
    onDelete: release,
  });
}

interface AttributesUser extends KubernetesObject {
  readonly spec: { readonly volumeAttributesClassName?: string };
  readonly status?: PersistentVolumeClaim['status'];
}

const attributesClassesOf = ({ spec, status }: AttributesUser) => [
  spec.volumeAttributesClassName,
  status?.currentVolumeAttributesClassName,
  status?.modifyVolumeStatus?.targetVolumeAttributesClassName,
];

async function protect<T extends KubernetesObject>(
  context: ControllerContext,
  resource: Resource<T>,
  object: T,
  finalizer: string,
  inUse: () => boolean | Promise<boolean>,
): Promise<void> {
  const finalizers = object.metadata?.finalizers ?? [];
  const isHeld = finalizers.includes(finalizer);
  const hold = !isTerminating(object);
  if (isHeld === hold || (!hold && (await inUse()))) return;
  const next = hold ? [...finalizers, finalizer] : finalizers.filter((entry) => entry !== finalizer);
  const metadata = { ...object.metadata, finalizers: next };
  await unlessNotFound(context.client.update(resource, { ...object, metadata }));
}

/** The claims that a pod's volumes are, as `namespace/name`. */
export function claimKeys(pod: Pod): string[] {
  return (pod.spec.volumes ?? []).flatMap((volume) => {
    const name = claimNameOf(pod.metadata.name ?? '', volume);
    return name === undefined ? [] : [joinKey(pod.metadata.namespace, name)];
  });
}

/** A pod uses its claims from its binding to its removal, also once it has completed. */
function usesClaim(pod: Pod, claim: PersistentVolumeClaim): boolean {
  if (!pod.spec.nodeName) return false;
  // In a foreground deletion, the pod waits for the claims that it owns: ephemeral ones, and those of a scaled-down StatefulSet.
  const isShutDown = isTerminating(pod) && pod.metadata.deletionGracePeriodSeconds === 0;
  if (isShutDown && claim.metadata.ownerReferences?.some(({ uid }) => uid === pod.metadata.uid)) return false;
  return namesClaim(pod, claim);
}

function namesClaim(pod: Pod, claim: PersistentVolumeClaim): boolean {
  return (pod.spec.volumes ?? []).some(
    (volume) =>
      claimNameOf(pod.metadata.name ?? '', volume) === claim.metadata.name &&
      ownershipProblem(pod, volume, claim) === undefined,
  );
}

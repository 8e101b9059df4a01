import { unlessNotFound } from '../../apimachinery/api-error.ts';
import { claimNameOf, ownershipProblem } from '../../apimachinery/attached-volume.ts';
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

/** Keeps claims that a pod uses, though they have been deleted, until no pod does. */
export function startClaimProtection(context: ControllerContext, workers: number): void {
  const queue = context.reconciler('pvcprotection', workers, async (key) => {
    const claim = claims.lister.get(key);
    if (claim === undefined) return;
    await protect(context, persistentvolumeclaims, claim, claimFinalizer, async () => {
      const uses = (pod: Pod): boolean => usesClaim(pod, claim);
      if (podInformer.lister.byIndex('claim', key).some(uses)) return true;
      queue.addAfter(key, recheckMs);
      return (await context.client.list(pods, { namespace: claim.metadata.namespace ?? '' })).items.some(uses);
    });
  });
  const enqueue = (claim: PersistentVolumeClaim): void => queue.add(keyOf(claim));
  const claims = context.watch(persistentvolumeclaims, { onAdd: enqueue, onUpdate: enqueue });
  const podChanged = (pod: Pod): void => {
    for (const key of claimKeys(pod)) queue.add(key);
  };
  const podInformer = context.watch(pods, { onUpdate: podChanged, onDelete: podChanged });
  podInformer.addIndex('claim', claimKeys);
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
  return (pod.spec.volumes ?? []).some(
    (volume) =>
      claimNameOf(pod.metadata.name ?? '', volume) === claim.metadata.name &&
      ownershipProblem(pod, volume, claim) === undefined,
  );
}

import { keyOf } from '../../apimachinery/object-key.ts';
import { parseQuantity, type Quantity } from '../../apimachinery/quantity.ts';
import type { PersistentVolume, PersistentVolumeClaim } from '../../apimachinery/types/core-v1.ts';
import { nodes, persistentvolumeclaims, persistentvolumes } from '../../apimachinery/types/resources.ts';
import { requestOf } from '../../apimachinery/volume-match.ts';
import { expandLocalPath } from '../../volumes/directories/leader/index.ts';
import { localPathOf } from '../../volumes/directories/rules/volume.ts';
import type { ControllerContext } from '../controller-context.ts';
import { preResizeCapacity } from './binding-writes.ts';

const capacityOf = ({ status }: PersistentVolumeClaim): Quantity => parseQuantity(status?.capacity?.['storage'] ?? '0');

/** Grows local-path volumes. Reports that another claim waits for its driver: it asks for more than it has, or a resize is unfinished. */
export function startVolumeExpansion(context: ControllerContext, workers: number): void {
  const knownNodes = context.informer(nodes).lister;
  const queue = context.reconciler('volume_expand', workers, async (key) => {
    const claim = claims.lister.get(key);
    if (claim === undefined || claim.status?.phase !== 'Bound') return;
    const volume = volumes.lister.get(claim.spec.volumeName ?? '');
    if (volume !== undefined && localPathOf(volume) !== undefined)
      return expandLocalPath(context, claim, volume, (name) => knownNodes.get(name) ?? null);
    const isResizing = volume?.metadata.annotations?.[preResizeCapacity] !== undefined;
    if (!isResizing && requestOf(claim).compare(capacityOf(claim)) <= 0) return;
    const message = 'waiting for an external controller to expand this PVC';
    context.event(persistentvolumeclaims, claim, 'Normal', 'ExternalExpanding', message);
  });
  const volumeChanged = (volume: PersistentVolume): void => {
    const { namespace, name } = volume.spec.claimRef ?? {};
    if (localPathOf(volume) !== undefined) queue.add(`${namespace}/${name}`);
  };
  const volumes = context.watch(persistentvolumes, { onAdd: volumeChanged, onUpdate: volumeChanged });
  const claims = context.watch(persistentvolumeclaims, {
    onAdd: (claim) => queue.add(keyOf(claim)),
    onUpdate: (claim, old) => {
      const volume = volumes.lister.get(claim.spec.volumeName ?? '');
      const isLocalPath = volume !== undefined && localPathOf(volume) !== undefined;
      if (isLocalPath || requestOf(claim).compare(requestOf(old)) > 0 || capacityOf(claim).compare(capacityOf(old)) > 0)
        queue.add(keyOf(claim));
    },
  });
}

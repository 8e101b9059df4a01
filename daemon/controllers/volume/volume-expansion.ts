import { localPathOf } from '../../apimachinery/local-path.ts';
import { keyOf } from '../../apimachinery/object-key.ts';
import { parseQuantity, type Quantity } from '../../apimachinery/quantity.ts';
import type { PersistentVolumeClaim } from '../../apimachinery/types/core-v1.ts';
import { persistentvolumeclaims, persistentvolumes } from '../../apimachinery/types/resources.ts';
import { requestOf } from '../../apimachinery/volume-match.ts';
import type { ControllerContext } from '../controller-context.ts';
import { preResizeCapacity } from './binding-writes.ts';

const capacityOf = ({ status }: PersistentVolumeClaim): Quantity => parseQuantity(status?.capacity?.['storage'] ?? '0');

/** Reports that a claim waits for its storage driver: it asks for more than it has, or its volume's resize is unfinished. */
export function startVolumeExpansion(context: ControllerContext, workers: number): void {
  const volumes = context.watch(persistentvolumes, {});
  const queue = context.reconciler('volume_expand', workers, async (key) => {
    const claim = claims.lister.get(key);
    if (claim === undefined || claim.status?.phase !== 'Bound') return;
    const volume = volumes.lister.get(claim.spec.volumeName ?? '');
    const isResizing = volume?.metadata.annotations?.[preResizeCapacity] !== undefined;
    if (!isResizing && requestOf(claim).compare(capacityOf(claim)) <= 0) return;
    if (volume !== undefined && localPathOf(volume) !== undefined) {
      const text =
        'a local-path volume needs no expansion and keeps its stated capacity: its pods can already use all free space on its disk';
      return context.event(persistentvolumeclaims, claim, 'Warning', 'FieldIgnored', text);
    }
    const message = 'waiting for an external controller to expand this PVC';
    context.event(persistentvolumeclaims, claim, 'Normal', 'ExternalExpanding', message);
  });
  const claims = context.watch(persistentvolumeclaims, {
    onAdd: (claim) => queue.add(keyOf(claim)),
    onUpdate: (claim, old) => {
      if (requestOf(claim).compare(requestOf(old)) > 0 || capacityOf(claim).compare(capacityOf(old)) > 0)
        queue.add(keyOf(claim));
    },
  });
}

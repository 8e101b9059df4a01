// A replicated volume's PersistentVolume names one node and one path: those of the record's primary copy.
import type { PersistentVolume } from '../../../apimachinery/types/core-v1.ts';
import { localPathObject, localPathOf } from '../../directories/rules/volume.ts';
import { copyOn, replicationOf } from './record.ts';

/** Returns the volume with the node and path of its primary copy, or the same object if it has them. */
export function pointedAtPrimary(volume: PersistentVolume): PersistentVolume {
  const record = replicationOf(volume);
  const primary = record && copyOn(record, record.primary);
  const place = localPathOf(volume);
  if (primary === undefined || place === undefined) return volume;
  if (primary.node === place.node && primary.path === place.path) return volume;

  const type = volume.spec.local === undefined ? 'hostPath' : 'local';
  const { spec } = localPathObject({ ...primary, volume: place.volume }, volume.spec, type);
  return { ...volume, spec };
}

// A cluster that is restored from a snapshot must not simply resume the volume operations that were in flight in the
// snapshot. They may have been finished or cancelled since, and pods may have written newer files.

import type { PersistentVolume } from '../../../apimachinery/types/core-v1.ts';
import { withDistrustedRecord } from '../../replication/rules/operations.ts';
import { committed, fillsNewVolume, operationOf, withoutOperation } from './operation.ts';
import { failed, withOperation } from './operation-writes.ts';
import { ruleOf } from './step-table.ts';

/**
 * Returns the volume with its operation cancelled or removed and with no replicated copy trusted, or the same object if
 * it needs no change. The result is deterministic, so all restored servers agree on it.
 */
export function withoutRememberedOperation(remembered: PersistentVolume): PersistentVolume {
  const volume = withDistrustedRecord(remembered);
  const operation = operationOf(volume);
  if (operation === undefined || ruleOf(operation).survivesRestore) return volume;
  if (!fillsNewVolume(operation)) {
    const undone = failed(operation, 'the cluster was restored or reset meanwhile: repeat the command');
    return withOperation(volume, { ...undone, keepsInstalled: true });
  }
  // A new volume is committed with the operation's generation. Its node then uses the files if they were installed, and
  // otherwise reports the volume as missing.
  return withoutOperation(committed(volume, operation));
}

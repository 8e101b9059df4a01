import {
  csidrivers,
  csinodes,
  csistoragecapacities,
  storageclasses,
  volumeattachments,
  volumeattributesclasses,
} from '../../apimachinery/types/resources.ts';
import { defaultCsiDriver, defaultStorageClass, defaultVolumeAttachment } from './defaults/storage.ts';
import { defineRow } from './define-row.ts';
import type { ResourceRow } from './resource-row.ts';
import { separateStatus } from './status-separation.ts';

/** The group storage.k8s.io, v1. */
export const storageRows: readonly ResourceRow[] = [
  defineRow(csidrivers, {
    returnsDeleted: true,
    hasGeneration: true,
    generationStartsUnset: true,
    allowUnconditionalUpdate: false,
    defaults: defaultCsiDriver,
  }),
  defineRow(csinodes, { returnsDeleted: true, allowUnconditionalUpdate: false }),
  defineRow(csistoragecapacities, { allowUnconditionalUpdate: false }),
  defineRow(storageclasses, { returnsDeleted: true, shortNames: ['sc'], defaults: defaultStorageClass }),
  defineRow(volumeattachments, {
    returnsDeleted: true,
    allowUnconditionalUpdate: false,
    defaults: defaultVolumeAttachment,
    ...separateStatus({ initialStatus: () => ({ attached: false }), statusKeeps: 'metadata' }),
  }),
  defineRow(volumeattributesclasses, { returnsDeleted: true, shortNames: ['vac'] }),
];

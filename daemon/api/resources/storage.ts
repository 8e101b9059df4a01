import {
  csidrivers,
  csinodes,
  csistoragecapacities,
  storageclasses,
  volumeattachments,
  volumeattributesclasses,
} from '../../apimachinery/types/resources.ts';
import { defaultCsiDriver, defaultCsiNode, defaultStorageClass, defaultVolumeAttachment } from './defaults/storage.ts';
import { defineResource } from './define-resource.ts';
import type { ResourceDescriptor } from './resource-descriptor.ts';
import { separateStatus } from './status-separation.ts';

/** The group storage.k8s.io, v1. */
export const storageRows: readonly ResourceDescriptor[] = [
  defineResource(csidrivers, {
    returnsDeleted: true,
    hasGeneration: true,
    generationStartsUnset: true,
    allowUnconditionalUpdate: false,
    defaults: defaultCsiDriver,
  }),
  defineResource(csinodes, {
    returnsDeleted: true,
    allowUnconditionalUpdate: false,
    defaults: defaultCsiNode,
    ...separateStatus({ initialStatus: () => ({}), statusKeeps: 'metadata' }),
  }),
  defineResource(csistoragecapacities, { allowUnconditionalUpdate: false }),
  defineResource(storageclasses, { returnsDeleted: true, shortNames: ['sc'], defaults: defaultStorageClass }),
  defineResource(volumeattachments, {
    returnsDeleted: true,
    allowUnconditionalUpdate: false,
    defaults: defaultVolumeAttachment,
    ...separateStatus({ initialStatus: () => ({ attached: false }), statusKeeps: 'metadata' }),
  }),
  defineResource(volumeattributesclasses, { returnsDeleted: true, shortNames: ['vac'] }),
];

import { isCustomSchema } from '../../apimachinery/codec/custom-schemas.ts';
import type { CustomResources } from '../customresources/custom-resources.ts';
import { forbidden } from '../status-errors.ts';
import type { AdmissionPlugin } from './admission.ts';

/** No objects of a CRD that is being deleted. */
export const refuseTerminating = (customResources: () => CustomResources | undefined): AdmissionPlugin => ({
  name: 'CustomResourceTerminating',
  operations: ['CREATE'],
  admit({ row, name }) {
    const { group, resource, definition } = row.handle;
    if (!isCustomSchema(definition) || customResources()?.isTerminating(group, resource) !== true) return;
    throw forbidden(row.handle, name, 'create not allowed while custom resource definition is terminating');
  },
});

import { admissionregistrationRows } from './admissionregistration.ts';
import { appsRows } from './apps.ts';
import { autoscalingRows } from './autoscaling.ts';
import { batchRows } from './batch.ts';
import { coreRows } from './core.ts';
import { networkingRows } from './networking.ts';
import { rbacRows } from './rbac.ts';
import type { ResourceDescriptor } from './resource-descriptor.ts';
import { smallGroupRows } from './small-groups.ts';
import { storageRows } from './storage.ts';

/** Every built-in kind that is stored, in each version it is served in. */
export const resourceRows: readonly ResourceDescriptor[] = [
  ...coreRows,
  ...appsRows,
  ...autoscalingRows,
  ...batchRows,
  ...networkingRows,
  ...rbacRows,
  ...storageRows,
  ...admissionregistrationRows,
  ...smallGroupRows,
];

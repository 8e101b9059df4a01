import { staticInformer } from '../../client/testing/static-informer.ts';
import type { SchedulerListers } from '../scheduler-listers.ts';

export const emptyListers = (): SchedulerListers => ({
  namespaces: staticInformer(),
  services: staticInformer(),
  replicaSets: staticInformer(),
  replicationControllers: staticInformer(),
  statefulSets: staticInformer(),
  volumes: staticInformer(),
  claims: staticInformer(),
  storageClasses: staticInformer(),
  csiNodes: staticInformer(),
  csiDrivers: staticInformer(),
  storageCapacities: staticInformer(),
  volumeAttachments: staticInformer(),
  resourceClaims: staticInformer(),
  resourceSlices: staticInformer(),
  deviceClasses: staticInformer(),
  disruptionBudgets: staticInformer(),
});

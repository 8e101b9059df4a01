import { reportAddresses } from './activities/addresses.ts';
import { requestCertificates } from './activities/certificates.ts';
import { editObjects } from './activities/edits.ts';
import { fillFields } from './activities/fields.ts';
import { swapFiles } from './activities/files.ts';
import { runImages } from './activities/images.ts';
import { setKeys } from './activities/keys.ts';
import { answerWrongly } from './activities/kubelet.ts';
import { callMethods } from './activities/methods.ts';
import { createMirrorPods } from './activities/mirror-pods.ts';
import { tryRoutes } from './activities/routes.ts';
import type { Activity } from './rig.ts';

export const activities: Readonly<Record<string, Activity>> = {
  // The tenants
  fields: fillFields,
  keys: setKeys,
  files: swapFiles,
  images: runImages,
  edits: editObjects,
  // Every credential
  routes: tryRoutes,
  methods: callMethods,
  // The stolen agent
  kubelet: answerWrongly,
  addresses: reportAddresses,
  'mirror-pods': createMirrorPods,
  certificates: requestCertificates,
};

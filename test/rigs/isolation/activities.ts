import { reportAddresses } from './activities/addresses.ts';
import { checkAudit } from './activities/audit.ts';
import { useBackups } from './activities/backups.ts';
import { leaveBodiesUnfinished } from './activities/bodies.ts';
import { requestCertificates } from './activities/certificates.ts';
import { editObjects } from './activities/edits.ts';
import { fillFields } from './activities/fields.ts';
import { swapFiles } from './activities/files.ts';
import { runImages } from './activities/images.ts';
import { setKeys } from './activities/keys.ts';
import { answerWrongly } from './activities/kubelet.ts';
import { sendLongTexts } from './activities/long-texts.ts';
import { callMethods } from './activities/methods.ts';
import { createMirrorPods } from './activities/mirror-pods.ts';
import { askAsOutsiders } from './activities/outsiders.ts';
import { tryRoutes } from './activities/routes.ts';
import { crowdListeners, stallHandshakes } from './activities/sockets.ts';
import { borrowSourceAddresses } from './activities/source-addresses.ts';
import type { Activity } from './rig.ts';

export const activities: Readonly<Record<string, Activity>> = {
  // The tenants
  fields: fillFields,
  keys: setKeys,
  files: swapFiles,
  images: runImages,
  edits: editObjects,
  backups: useBackups,
  // Every credential
  routes: tryRoutes,
  methods: callMethods,
  audit: checkAudit,
  // The stolen agent
  kubelet: answerWrongly,
  addresses: reportAddresses,
  'mirror-pods': createMirrorPods,
  certificates: requestCertificates,
  'source-addresses': borrowSourceAddresses,
  // A client without credentials, and the removed node
  'long-texts': sendLongTexts,
  outsiders: askAsOutsiders,
  bodies: leaveBodiesUnfinished,
  crowds: crowdListeners,
  stalls: stallHandshakes,
};

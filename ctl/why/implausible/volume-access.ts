/** A program that is denied access, against the owners that its volumes have. Its message need not name the path. */

import type { Volume } from '../../../daemon/apimachinery/types/core-v1.ts';
import { persistentvolumeclaims, persistentvolumes } from '../../../daemon/apimachinery/types/resources.ts';
import { localPathOf } from '../../../daemon/volumes/directories/rules/volume.ts';
import { type Doubts, type Inspected, type Inspection, logged } from './doubt.ts';

const quiet = { quiet: true };
const denial = /permission denied|operation not permitted|EACCES|EPERM|AccessDenied|not writ[e]?able/i;

/** Where a volume's files are, if the kubelet does not hand them to the pod's fsGroup. */
function unmanagedPlace(volume: Volume, { pod, walk: { facts } }: Inspected): string | undefined {
  const { claimName } = volume.persistentVolumeClaim ?? {};
  const claim = claimName ? facts.get(persistentvolumeclaims, pod.metadata.namespace, claimName, quiet) : undefined;
  const bound = claim ? facts.get(persistentvolumes, undefined, claim.spec.volumeName ?? '', quiet) : undefined;
  // Everybody may write to a new local-path volume.
  const { hostPath, nfs } = bound && !localPathOf(bound) ? bound.spec : volume;
  return hostPath ? `the hostPath ${hostPath.path}` : nfs && `the NFS export ${nfs.path}`;
}

export const volumeAccess: Inspection = (inspected) => {
  const { pod, container, complaints, suspicion } = inspected;
  const line = suspicion && complaints.find((one) => denial.test(one) && !/bind|listen/i.test(one));
  const user = container.securityContext?.runAsUser ?? pod.spec.securityContext?.runAsUser;
  // A message with a whole path has a rule of its own.
  if (!line || /(^|[\s"'‘`=(])\/\w/.test(line)) return [];
  const who = user === undefined ? "the image's user" : `runAsUser ${user}`;
  return (container.volumeMounts ?? []).flatMap(({ name, mountPath, readOnly }): Doubts => {
    const volume = pod.spec.volumes?.find((one) => one.name === name);
    if (readOnly || !(volume?.hostPath ?? volume?.nfs ?? volume?.persistentVolumeClaim)) return [];
    const place = unmanagedPlace(volume, inspected);
    const hasGroup = pod.spec.securityContext?.fsGroup !== undefined;
    if (place === undefined && hasGroup) return [];
    const reason = place ? `is ${place}, whose owner no fsGroup changes` : 'is a claim, and the pod has no fsGroup';
    return {
      weight: place && user !== 0 ? 'likely' : 'possible',
      summary: `container ${container.name} runs as ${who} and is denied access; its volume ${name} at ${mountPath} ${reason}`,
      evidence: [logged(line)],
      next: `chown the volume's files to ${who}, on their machine or in an init container that runs as root`,
    };
  });
};

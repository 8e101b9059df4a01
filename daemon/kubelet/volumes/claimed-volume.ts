import { claimNameOf, ownershipProblem } from '../../apimachinery/attached-volume.ts';
import type { PersistentVolume, PersistentVolumeClaim, Pod, Volume } from '../../apimachinery/types/core-v1.ts';
import { selectedNode } from '../../apimachinery/volume-match.ts';
import type { VolumeSources } from './plugin.ts';

export interface ClaimedVolume {
  readonly claim: PersistentVolumeClaim;
  readonly persistent: PersistentVolume;
}

/** Only the scheduler selects a node for a claim, and it binds no pod before its claims. */
const unscheduledHint = ({ metadata, spec }: PersistentVolumeClaim): string =>
  spec.volumeName || metadata.annotations?.[selectedNode]
    ? ''
    : '; if the claim waits for its first consumer, a pod with spec.nodeName does not count: use a nodeSelector for kubernetes.io/hostname instead';

/** The claim behind a pod's volume, and what that is bound to; undefined when there is no claim behind it. */
export async function claimedVolume(
  pod: Pod,
  volume: Volume,
  sources: VolumeSources,
  isMounted: boolean,
): Promise<ClaimedVolume | undefined> {
  const claimName = claimNameOf(pod.metadata.name ?? '', volume);
  if (claimName === undefined) return undefined;
  const namespace = pod.metadata?.namespace ?? '';
  const claim = await sources.claim(namespace, claimName, isMounted);
  const problem = ownershipProblem(pod, volume, claim);
  if (problem !== undefined) throw new Error(problem);
  if (claim.status?.phase !== 'Bound' || claim.spec?.volumeName === undefined)
    throw new Error(
      `PVC ${namespace}/${claim.metadata?.name} has non-bound phase ("${claim.status?.phase ?? ''}") or empty pvc.Spec.VolumeName ("${claim.spec?.volumeName ?? ''}")${unscheduledHint(claim)}`,
    );
  const persistent = await sources.volume(claim.spec.volumeName, isMounted);
  const { claimRef } = persistent.spec ?? {};
  if (claimRef?.uid !== undefined && claimRef.uid !== claim.metadata?.uid)
    throw new Error(`PV ${JSON.stringify(persistent.metadata?.name)} is bound to another claim`);
  return { claim, persistent };
}

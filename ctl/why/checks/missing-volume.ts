import { isPodReady } from '../../../daemon/apimachinery/conditions.ts';
import type { PersistentVolume, PersistentVolumeClaim, Pod } from '../../../daemon/apimachinery/types/core-v1.ts';
import { persistentvolumeclaims, persistentvolumes } from '../../../daemon/apimachinery/types/resources.ts';
import { podInfoOf } from '../../../daemon/scheduler/pod-info.ts';
import { isMissing } from '../../../daemon/volumes/directories/rules/volume.ts';
import {
  awaitedDirectoryOf,
  blockingOperationOf,
  describeOperation,
  fillsNewVolume,
} from '../../../daemon/volumes/operations/rules/operation.ts';
import { checkReplication } from '../../losses/volume-findings.ts';
import { rated, type TracedCause } from '../explanation.ts';
import type { Check, Walk } from '../walk.ts';

/** A new volume's operation never fails for good, so what it waits for is a fault. */
export const checkHeldVolume: Check<PersistentVolume> = (volume) => {
  const blocking = blockingOperationOf(volume);
  if (blocking === undefined) return undefined;
  const { waitingFor, target } = blocking;
  const from = awaitedDirectoryOf(blocking);
  if (from !== undefined)
    return {
      ...rated('VolumeOperation/stuck'),
      summary: `the volume waits for the files of the old node ${from.node}`,
      evidence: [`they are in ${from.path}`, waitingFor ?? []].flat(),
      next: `stop the old pods on ${from.node}, and copy the files from there as root`,
      command: 'balsactl migrate volumes',
    };
  const isStuck = waitingFor !== undefined && (fillsNewVolume(blocking) || blocking.step === 'Undo');
  return {
    ...rated(isStuck ? 'VolumeOperation/stuck' : 'VolumeOperation'),
    summary: `the volume ${describeOperation(blocking)}, and its pods start on node ${target.node} afterwards`,
    evidence: waitingFor === undefined ? [] : [waitingFor],
    ...(isStuck && { next: 'fix the error above, and the operation continues', command: 'balsactl volume list' }),
  };
};

export const checkBoundVolume: Check<PersistentVolumeClaim> = ({ spec: { volumeName } }, { facts, follow }) => {
  const volume = volumeName ? facts.get(persistentvolumes, undefined, volumeName, { optional: true }) : undefined;
  if (!volume) return undefined;
  return isMissing(volume) || blockingOperationOf(volume) || checkReplication(volume, { facts })
    ? follow(volume)
    : undefined;
};

/** The causes of a pod's claims. */
export const followClaims = (pod: Pod, { facts, follow }: Walk, phases = ['Bound']): TracedCause[] =>
  podInfoOf(pod)
    .claims.flatMap((name) => facts.get(persistentvolumeclaims, pod.metadata.namespace, name, { optional: true }) ?? [])
    .filter(({ status }) => phases.includes(status?.phase ?? ''))
    .flatMap(follow);

const stopsPods = (cause: TracedCause): boolean =>
  ['VolumeMissing', 'VolumeOperation', 'VolumeReplication'].includes(cause.id) && !cause.isUsable;

/** A missing or busy volume also stops a pod that has run before: its containers do not start again. */
export const checkPodVolumes: Check<Pod> = (pod, walk) =>
  isPodReady(pod) ? [] : followClaims(pod, walk).filter(stopsPods);

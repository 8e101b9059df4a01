import { hasCause } from '../../../daemon/apimachinery/balsa/event-cause.ts';
import { isPodActive } from '../../../daemon/apimachinery/conditions.ts';
import type { Event, PersistentVolumeClaim, Pod } from '../../../daemon/apimachinery/types/core-v1.ts';
import {
  persistentvolumeclaims,
  persistentvolumes,
  pods,
  storageclasses,
} from '../../../daemon/apimachinery/types/resources.ts';
import { noProvisioner } from '../../../daemon/apimachinery/volume-match.ts';
import { podInfoOf } from '../../../daemon/scheduler/pod-info.ts';
import { type Cause, isFault, isMild, rated } from '../explanation.ts';
import { messagePatterns } from '../message-patterns.ts';
import { didYouMean, inOtherNamespaces, namesOf } from '../near-miss.ts';
import { allOf, type Check, firstOf } from '../walk.ts';
import { commandFor, since, some } from '../words.ts';
import { checkClaimSpace } from './health-rules.ts';
import { checkBoundVolume } from './missing-volume.ts';
import { checkCandidates, checkUnusedVolume, freeInOtherClasses } from './volume.ts';

function bindingAdvice(event: Event, name = '', provisioner = 'of its class'): string {
  const { reason, message = '' } = event;
  if (reason === 'FailedBinding')
    return "name another volume; if that one's claim is deleted, remove the uid from its claimRef";
  if (reason === 'VolumeMismatch')
    return "create the claim again with the volume's size, access modes and storageClassName";
  if (provisioner === noProvisioner) return "create a PersistentVolume of the claim's class, size and access modes";
  if (hasCause(event, 'NoNodeSelected')) return 'create the class again with volumeBindingMode: WaitForFirstConsumer';
  if (provisioner.startsWith('kubernetes.io/') || hasCause(event, 'NotOffered'))
    return 'create the claim again with a storageClassName whose provisioner is installed and offers this';
  if (messagePatterns.accessModes.test(message))
    return 'create the claim again with ReadWriteOnce, or with a class of shared storage such as NFS';
  return `search the log of the provisioner ${provisioner} for ${name}, and check the class's parameters`;
}

type Claim = PersistentVolumeClaim;

const lost: Check<Claim> = (claim) =>
  claim.status?.phase === 'Lost'
    ? {
        ...rated('ClaimLost'),
        missing: { kind: 'PersistentVolume', name: claim.spec.volumeName ?? '' },
        summary: `its PersistentVolume ${claim.spec.volumeName} is gone, or belongs to another claim`,
        next: 'create that PersistentVolume again, for the same storage',
      }
    : undefined;

const missingVolume: Check<Claim> = ({ spec: { volumeName } }, { facts }) =>
  volumeName && facts.get(persistentvolumes, undefined, volumeName) === null
    ? {
        ...rated('ClaimUnbound'),
        missing: { kind: 'PersistentVolume', name: volumeName },
        summary: `PersistentVolume ${volumeName} does not exist${didYouMean(volumeName, namesOf(facts, persistentvolumes))}`,
        next: 'create that volume, or create the claim again without volumeName',
      }
    : undefined;

const missingClass: Check<Claim> = ({ spec: { storageClassName: name, volumeName } }, { facts }) => {
  if (!name || volumeName || facts.get(storageclasses, undefined, name) !== null) return undefined;
  const classes = namesOf(facts, storageclasses);
  return {
    ...rated('MissingStorageClass'),
    missing: { kind: 'StorageClass', name },
    summary: `StorageClass ${name} does not exist${didYouMean(name, classes)}`,
    evidence: classes.length > 0 ? [`the cluster has: ${some(classes, 8)}`] : [],
    next: "create that class, or create the claim again with another; a claim's class cannot be changed, and a StatefulSet takes it from its volumeClaimTemplates",
  };
};

const firstConsumer: Check<Claim> = (claim, { facts, follow }) => {
  const { namespace, name = '', annotations } = claim.metadata;
  if (claim.spec.volumeName || annotations?.['volume.kubernetes.io/selected-node']) return undefined;
  const storageClass = facts.get(storageclasses, undefined, claim.spec.storageClassName ?? '');
  const waits = storageClass
    ? storageClass.volumeBindingMode === 'WaitForFirstConsumer'
    : storageClass === undefined && facts.events(claim).some(({ reason }) => /^WaitFor/.test(reason ?? ''));
  if (!waits) return undefined;
  const users = facts
    .list(pods, { namespace })
    ?.filter((pod) => isPodActive(pod) && podInfoOf(pod).claims.includes(name));
  const faults = users?.slice(0, 1).flatMap(follow).filter(isFault) ?? [];
  if (faults.length > 0) return faults;
  return {
    ...rated(users?.length ? 'WaitForFirstConsumer' : 'WaitForFirstConsumer/unused'),
    summary: `it gets its volume once a pod that uses it is scheduled (WaitForFirstConsumer)${users?.length === 0 ? ', and no pod uses it yet' : ''}`,
  };
};

const unbound: Check<Claim> = (claim, { facts }) => {
  const { storageClassName, accessModes = [], resources } = claim.spec;
  const storageClass = facts.get(storageclasses, undefined, storageClassName ?? '');
  const waited = since(claim.metadata.creationTimestamp, facts);
  const event = facts.events(claim).find(({ reason }) => reason !== 'ExternalProvisioning');
  if (event?.type === 'Warning')
    return {
      ...rated('ClaimUnbound'),
      summary: 'it gets no volume',
      evidence: [event.message ?? '', ...freeInOtherClasses(claim, facts)],
      next: bindingAdvice(
        event,
        claim.metadata.name,
        claim.metadata.annotations?.['volume.kubernetes.io/storage-provisioner'] ?? storageClass?.provisioner,
      ),
    };
  if (storageClass === undefined) return undefined;
  if (storageClass === null || storageClass.provisioner === noProvisioner)
    return {
      ...rated('ClaimUnbound/unmatched', waited),
      summary: `no PersistentVolume matches it, and ${storageClass ? `StorageClass ${storageClassName} provisions none` : 'it has no StorageClass'}`,
      evidence: [
        `it wants ${resources?.requests?.['storage']}, ${accessModes.join(' and ')}`,
        ...freeInOtherClasses(claim, facts),
      ],
      next: 'create such a volume, or create the claim again with the class of a free volume or one that provisions; see what there is',
      command: 'balsactl get persistentvolumes,storageclasses',
    };
  return {
    ...rated('ClaimUnbound/provisioning', waited),
    summary: `the provisioner ${storageClass.provisioner} has not made its volume`,
    next: `install or start ${storageClass.provisioner}, or create the claim again with another storageClassName`,
  };
};

const checkUnbound = firstOf(lost, missingVolume, checkCandidates, missingClass, firstConsumer, unbound);

export const checkClaim: Check<Claim> = (claim, walk) =>
  claim.status?.phase === 'Bound'
    ? allOf(firstOf(checkBoundVolume, checkUnusedVolume), checkClaimSpace)(claim, walk)
    : checkUnbound(claim, walk);

export const claimState = ({ spec, status }: Claim): string =>
  status?.phase === 'Bound' ? `bound to ${spec.volumeName}` : (status?.phase ?? '').toLowerCase();

/** The claims that a pending pod waits for. One that waits for the pod is no cause of the pod's. */
export const checkPodClaims: Check<Pod> = (pod, { facts, follow }) => {
  if (pod.status?.phase !== 'Pending') return undefined;
  const { namespace } = pod.metadata;
  return podInfoOf(pod).claims.flatMap((name): Cause | Cause[] => {
    const claim = facts.get(persistentvolumeclaims, namespace, name);
    if (claim !== null)
      return claim
        ? follow(claim).filter(
            (one) =>
              one.id !== 'WaitForFirstConsumer' && one.id !== 'VolumeSpace' && !isMild(one) && one.path.length === 1,
          )
        : [];
    // The claim of an ephemeral volume is created after the pod.
    if (!pod.spec.volumes?.some((volume) => volume.persistentVolumeClaim?.claimName === name)) return [];
    return {
      ...rated('MissingClaim'),
      missing: { kind: 'PersistentVolumeClaim', name },
      summary: `PersistentVolumeClaim ${name} does not exist${didYouMean(name, namesOf(facts, persistentvolumeclaims, namespace))}`,
      evidence: inOtherNamespaces(facts, persistentvolumeclaims, name),
      next: 'create the claim, or set claimName to one of those that exist',
      command: commandFor(pod, 'balsactl get pvc'),
    };
  });
};

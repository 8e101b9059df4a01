import { isPodTerminal } from '../../../daemon/apimachinery/conditions.ts';
import type { KubernetesObject } from '../../../daemon/apimachinery/resource.ts';
import type { PersistentVolume } from '../../../daemon/apimachinery/types/core-v1.ts';
import { pods, replicasets } from '../../../daemon/apimachinery/types/resources.ts';
import { own } from '../../../daemon/lib/own-keys.ts';
import { podInfoOf } from '../../../daemon/scheduler/pod-info.ts';
import { type Cause, isFault, rated } from '../explanation.ts';
import { patchCommand } from '../remedies.ts';
import { type Check, type Found, findingsOf, type Walk } from '../walk.ts';
import { age, commandFor, shortName, since, some } from '../words.ts';

/** Finalizers that wait for something that can be named. Removing one of these would skip a safeguard. */
const knownFinalizers: Readonly<Record<string, Check<KubernetesObject>>> = {
  'kubernetes.io/pvc-protection': (claim, { facts }) => {
    const users = facts
      .list(pods, { namespace: claim.metadata?.namespace })
      ?.filter((pod) => pod.spec.nodeName && podInfoOf(pod).claims.includes(claim.metadata?.name ?? ''));
    const leaving = users?.every(({ metadata }) => metadata.deletionTimestamp !== undefined);
    const haveEnded = leaving === false && users?.every(isPodTerminal);
    const names = users?.length ? some(users.map(shortName)) : 'a pod';
    return {
      ...rated(leaving === false ? 'Finalizer/inUse' : 'Finalizer/awaitsOthers'),
      summary: `the finalizer kubernetes.io/pvc-protection blocks its deletion while ${names} uses it`,
      next: `${haveEnded ? 'a pod that has ended still counts, so delete it' : 'stop what uses the claim'}; the deletion then goes on, and may delete the volume's data`,
    };
  },
  'kubernetes.io/pv-protection': (volume) => {
    const { spec, status } = volume as PersistentVolume;
    const claim = { metadata: { namespace: spec?.claimRef?.namespace } };
    return {
      ...rated(status?.phase === 'Bound' ? 'Finalizer/inUse' : 'Finalizer/awaitsOthers'),
      summary: `the finalizer kubernetes.io/pv-protection blocks its deletion while claim ${spec?.claimRef?.name} is bound to it`,
      next: 'delete the claim first, if its data is no longer needed',
      command: commandFor(claim, 'balsactl describe', `pvc/${spec?.claimRef?.name}`),
    };
  },
  orphan: (owner, { facts }) => ({
    ...rated('Finalizer', since(owner.metadata?.deletionTimestamp, facts)),
    summary: 'the finalizer orphan blocks its deletion until the objects that it owns are released',
    next: 'keep the finalizer: without it they are deleted too, with any claims. Check that the garbage collector runs',
    command: 'balsactl status',
  }),
  foregroundDeletion: (owner, { facts, follow }) => {
    const { namespace, uid } = owner.metadata ?? {};
    const held = [...(facts.list(replicasets, { namespace }) ?? []), ...(facts.list(pods, { namespace }) ?? [])]
      .filter(({ metadata }) => metadata.deletionTimestamp && metadata.ownerReferences?.some((one) => one.uid === uid))
      .flatMap(follow)
      .filter(isFault);
    const summary = 'the finalizer foregroundDeletion blocks its deletion until the objects that it owns are gone';
    return held.length > 0 ? held : { ...rated('Finalizer/awaitsOthers'), summary };
  },
};

function foreignFinalizer(object: KubernetesObject, finalizer: string, index: number, { facts }: Walk): Cause {
  const { deletionTimestamp, managedFields = [] } = object.metadata ?? {};
  const entry = JSON.stringify(`v:${JSON.stringify(finalizer)}`);
  const manager = managedFields.find(({ fieldsV1 }) => JSON.stringify(fieldsV1 ?? {}).includes(entry))?.manager;
  const path = `/metadata/finalizers/${index}`;
  return {
    ...rated('Finalizer', since(deletionTimestamp, facts)),
    summary: `the finalizer ${finalizer} blocks its deletion`,
    evidence: [`deleted ${age(deletionTimestamp, facts)} ago${manager ? `; the finalizer was set by ${manager}` : ''}`],
    next: "check the finalizer's controller. Only if that is gone for good, remove the finalizer, which skips its clean-up",
    command: patchCommand(object, [
      { op: 'test', path, value: finalizer },
      { op: 'remove', path },
    ]),
  };
}

/** Reports the finalizers that block an object's deletion. */
export function checkFinalizers(object: KubernetesObject, walk: Walk): Found {
  if (!object.metadata?.deletionTimestamp) return undefined;
  return (object.metadata.finalizers ?? []).flatMap((finalizer, index) =>
    findingsOf(own(knownFinalizers, finalizer)?.(object, walk) ?? foreignFinalizer(object, finalizer, index, walk)),
  );
}

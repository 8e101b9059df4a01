import { labelSelectorMatcher } from '../../../daemon/apimachinery/label-selector.ts';
import type { PersistentVolume, PersistentVolumeClaim } from '../../../daemon/apimachinery/types/core-v1.ts';
import {
  persistentvolumeclaims,
  persistentvolumes,
  storageclasses,
} from '../../../daemon/apimachinery/types/resources.ts';
import {
  classOf,
  isReservedFor,
  mismatch,
  noProvisioner,
  provisionedBy,
} from '../../../daemon/apimachinery/volume-match.ts';
import { checkMissingVolume, checkReplication } from '../../losses/volume-findings.ts';
import { type Cause, rated } from '../explanation.ts';
import type { Facts } from '../facts.ts';
import { patchCommand } from '../remedies.ts';
import { allOf, type Check, firstOf } from '../walk.ts';
import { checkHeldVolume } from './missing-volume.ts';

type Claim = PersistentVolumeClaim;

const holderOf = ({ spec: { claimRef } }: PersistentVolume): string => `${claimRef?.namespace}/${claimRef?.name}`;

/** The volume that a claim names, or else those of its class if that provisions none. */
function candidatesFor(claim: Claim, facts: Facts): readonly PersistentVolume[] {
  const { volumeName } = claim.spec;
  if (volumeName) return [facts.get(persistentvolumes, undefined, volumeName) ?? []].flat();
  const storageClass = facts.get(storageclasses, undefined, classOf(claim));
  if (storageClass !== null && storageClass?.provisioner !== noProvisioner) return [];
  return (
    facts.list(persistentvolumes, { optional: true })?.filter((volume) => classOf(volume) === classOf(claim)) ?? []
  );
}

function misfit(volume: PersistentVolume, claim: Claim): string | undefined {
  const { selector, volumeName } = claim.spec;
  const isSelected = volumeName || !selector || labelSelectorMatcher(selector).matches(volume.metadata.labels);
  return mismatch(volume, claim) ?? (isSelected ? undefined : "its labels do not match the claim's selector");
}

const misfitInAnyClass = (volume: PersistentVolume, claim: Claim): string | undefined =>
  misfit(volume, { ...claim, spec: { ...claim.spec, storageClassName: classOf(volume) } });

function retained(volume: PersistentVolume, { metadata: { namespace, name } }: Claim): Cause {
  const found = {
    ...rated('VolumeReleased'),
    summary: `PersistentVolume ${volume.metadata.name} fits it, but its claimRef still names the deleted claim ${holderOf(volume)}`,
  } as const;
  // Any user can write a claim that fits, or names, another namespace's volume.
  if (volume.spec.claimRef?.namespace !== namespace)
    return { ...found, next: "it holds another namespace's data: create a volume for this claim" };
  return {
    ...found,
    next: "if this claim may have that one's data, reserve the volume for it",
    // Without any claimRef, another claim could take the data first.
    command: patchCommand(volume, { spec: { claimRef: { namespace, name, uid: null, resourceVersion: null } } }),
  };
}

/** The free volumes that only their class keeps from a claim. */
export const freeInOtherClasses = (claim: Claim, facts: Facts): string[] =>
  (facts.list(persistentvolumes, { quiet: true }) ?? [])
    .filter((volume) => !volume.spec.claimRef && classOf(volume) !== classOf(claim))
    .filter((volume) => !misfitInAnyClass(volume, claim))
    .map((volume) => `${volume.metadata.name} is free, and fits a claim with storageClassName: "${classOf(volume)}"`);

/** Why none of the volumes that exist for an unbound claim binds to it. */
export const checkCandidates: Check<Claim> = (claim, { facts }) => {
  const candidates = candidatesFor(claim, facts);
  const fitting = candidates.filter((volume) => misfit(volume, claim) === undefined);
  if (candidates.length === 0 || fitting.some(({ spec }) => !spec.claimRef || isReservedFor(spec.claimRef, claim)))
    return undefined;
  const released = fitting.filter(
    ({ spec, status }) => status?.phase === 'Released' && spec.persistentVolumeReclaimPolicy === 'Retain',
  );
  const ofNamespace = released.filter(({ spec }) => spec.claimRef?.namespace === claim.metadata.namespace);
  const own =
    ofNamespace.find(({ spec }) => spec.claimRef?.name === claim.metadata.name) ?? ofNamespace[0] ?? released[0];
  if (own !== undefined) return retained(own, claim);
  const { accessModes, resources } = claim.spec;
  return {
    ...rated('ClaimUnbound'),
    summary: 'every PersistentVolume that it could use is taken or does not fit',
    evidence: [
      `it wants ${resources?.requests?.['storage']}, ${accessModes}, class "${classOf(claim)}"`,
      ...candidates.map(
        (volume) =>
          `${volume.metadata.name} has ${volume.spec.capacity?.['storage']}, ${volume.spec.accessModes}, class "${classOf(volume)}": ${misfit(volume, claim) ?? `it belongs to claim ${holderOf(volume)}`}`,
      ),
    ],
    next: "create the claim again with a free volume's size, access modes and storageClassName, or create a volume for it",
  };
};

/** A volume seems made for a claim if it names the claim, or if no other claim waits for it and it shows three of four signs. */
function isMadeFor(volume: PersistentVolume, claim: Claim, facts: Facts): boolean {
  const { namespace, name, creationTimestamp = '', managedFields = [] } = claim.metadata;
  if (volume.spec.claimRef) return holderOf(volume) === `${namespace}/${name}`;
  const unbound = facts.list(persistentvolumeclaims, { quiet: true })?.filter(({ spec }) => !spec.volumeName);
  if (classOf(volume) !== classOf(claim) && unbound?.some((one) => classOf(one) === classOf(volume))) return false;
  const isSameAge =
    Math.abs(Date.parse(volume.metadata.creationTimestamp ?? '') - Date.parse(creationTimestamp)) < 300_000;
  const gotDefaultClass = !JSON.stringify(managedFields).includes('"f:storageClassName"');
  const hasNoOtherClass = ['', classOf(claim)].includes(classOf(volume));
  return [isSameAge, gotDefaultClass, hasNoOtherClass, !misfitInAnyClass(volume, claim)].filter(Boolean).length >= 3;
}

/** A claim has got a newly provisioned volume, while the one that was made for it stays unused. */
export const checkUnusedVolume: Check<Claim> = (claim, { facts }) => {
  const all = (facts.thorough && facts.list(persistentvolumes, { quiet: true })) || [];
  const bound = all.find(({ metadata }) => metadata.name === claim.spec.volumeName);
  const unused = all.filter(
    ({ spec, status }) =>
      status?.phase === 'Available' ||
      (status?.phase === 'Released' && spec.persistentVolumeReclaimPolicy === 'Retain'),
  );
  const meant =
    bound?.metadata.annotations?.[provisionedBy] && unused.find((one) => one !== bound && isMadeFor(one, claim, facts));
  if (!meant) return undefined;
  const { name } = meant.metadata;
  const classes = `the claim has the storageClassName "${classOf(claim)}", and ${name} has "${classOf(meant)}"`;
  const release = meant.spec.claimRef?.uid ? `remove the earlier claim's uid from its claimRef, and ` : '';
  return {
    ...rated('VolumeUnused'),
    summary: `it got a new, empty volume, while PersistentVolume ${name} stays unused`,
    evidence: [classOf(meant) === classOf(claim) ? '' : classes, misfitInAnyClass(meant, claim) ?? ''],
    next: `to use ${name}, ${release}create the claim again with volumeName: ${name}, storageClassName: "${classOf(meant)}" and that volume's size and access modes; first save the new volume's files, which may be deleted with the claim`,
  };
};

const checkReleased: Check<PersistentVolume> = (volume) => {
  const { phase, message = '' } = volume.status ?? {};
  if (phase !== 'Released' && phase !== 'Failed') return undefined;
  const found = { evidence: [message] } as const;
  if (volume.spec.persistentVolumeReclaimPolicy !== 'Retain')
    return {
      ...found,
      ...rated(phase === 'Failed' || message ? 'VolumeReleased' : 'VolumeReleased/reclaiming'),
      summary: `its claim ${holderOf(volume)} is gone, and its storage has not been reclaimed`,
      next: 'bring back its node or its provisioner; or remove the data yourself, and delete the PersistentVolume',
    };
  return {
    ...found,
    ...rated('VolumeReleased/retained'),
    summary: `its claimRef names the deleted claim ${holderOf(volume)}, so no claim can bind it`,
    next: 'to give its data to a new claim of that name, remove the old uid',
    command: patchCommand(volume, { spec: { claimRef: { uid: null, resourceVersion: null } } }),
  };
};

export const checkVolume = allOf(firstOf(checkHeldVolume, checkMissingVolume, checkReleased), checkReplication);

// What the API lets the nodes of a replicated volume read and write.
import { equalJson } from '../../../apimachinery/json-value.ts';
import type { PersistentVolume } from '../../../apimachinery/types/core-v1.ts';
import { type CopyLocation, copyOn, replicationAnnotation, replicationOf, secretOf } from './record.ts';
import { copyReportPrefix, isValidReport, maxReportLength } from './report.ts';
import { afterTransition, nodeTransitionNames, withoutDeletedCopy } from './transitions.ts';

function allCopiesOf(volume: PersistentVolume): CopyLocation[] {
  const { copies = [], formerCopies = [] } = replicationOf(volume) ?? {};
  return [...copies, ...formerCopies];
}

export const hasAnyCopyOn = (volume: PersistentVolume, node: string): boolean =>
  allCopiesOf(volume).some((copy) => copy.node === node);

/** Returns the name of the volume for whose pair of copies a Secret is named. */
export const volumeOfSecret = (name: string): string | undefined =>
  /^balsa-drbd-(.+)-[0-9a-f]{8}-[0-9a-f]{8}$/.exec(name)?.[1];

export function mayReadSecret(volume: PersistentVolume, node: string, namespace: string, name: string): boolean {
  const record = replicationOf(volume);
  if (record === undefined || copyOn(record, node) === undefined) return false;

  const secret = secretOf(volume.metadata.name ?? '', record);
  return secret.namespace === namespace && secret.name === name;
}

const isReplicationAnnotation = (key: string): boolean =>
  key === replicationAnnotation || key.startsWith(copyReportPrefix);

/** Returns the annotations of the record and the reports that an update adds, changes or removes. */
export function changedReplicationAnnotations(volume: PersistentVolume, old: PersistentVolume): string[] {
  const [now = {}, before = {}] = [volume.metadata.annotations, old.metadata.annotations];
  return Object.keys({ ...before, ...now }).filter((key) => isReplicationAnnotation(key) && now[key] !== before[key]);
}

function isOwnTransition(volume: PersistentVolume, old: PersistentVolume, node: string): boolean {
  const [record, written] = [replicationOf(old), replicationOf(volume)];
  if (record === undefined || written === undefined) return false;
  // Padding could fill the room for annotations, so that the peer's report no longer fits.
  if (volume.metadata.annotations?.[replicationAnnotation] !== JSON.stringify(written)) return false;

  const allowed = [
    ...nodeTransitionNames.map((name) => afterTransition(record, node, name)),
    ...(record.formerCopies ?? []).map(({ id }) => withoutDeletedCopy(record, node, id)),
  ];
  return allowed.some((next) => next !== undefined && equalJson(JSON.parse(JSON.stringify(next)), written));
}

/** Returns what a node's update does to the record or the reports that the node may not do. */
export function forbiddenChangeBy(node: string, volume: PersistentVolume, old: PersistentVolume): string | undefined {
  for (const key of changedReplicationAnnotations(volume, old)) {
    if (key === replicationAnnotation) {
      if (!isOwnTransition(volume, old, node)) return `change ${key} other than by a transition of its own copy`;
      continue;
    }

    const report = volume.metadata.annotations?.[key];
    const copy = allCopiesOf(old).find(({ id }) => copyReportPrefix + id === key);
    if (copy === undefined && report === undefined) continue;
    if (copy?.node !== node) return `write ${key}, which is not the report of its own copy`;
    if (report !== undefined && !isValidReport(report))
      return `write a report that is malformed or longer than ${maxReportLength} characters`;
  }
  return undefined;
}

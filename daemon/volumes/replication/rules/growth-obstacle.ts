// Why the growth of a replicated volume waits for its standby. The claim, `balsactl volume list` and `status` show this.
import { dirname } from 'node:path';
import type { PersistentVolume } from '../../../apimachinery/types/core-v1.ts';
import { mebibytes } from '../../../lib/mebibytes.ts';
import { freeBytesOf } from '../../directories/rules/free-space.ts';
import { bytesOf, growRequestAnnotation, sizeOf } from '../../directories/rules/size.ts';
import { type NodeLookup, observeCopy, obstacleText } from './copy-health.ts';
import { copyOn, peerOf, replicationOf } from './record.ts';

/** The primary's file grows first, so the standby needs the difference between the two files. */
export function whyGrowthWaits(volume: PersistentVolume, nodeNamed: NodeLookup): string | undefined {
  const order = volume.metadata.annotations?.[growRequestAnnotation];
  const record = replicationOf(volume);
  const peer = record && peerOf(record, record.primary);
  if (record === undefined || peer === undefined || bytesOf(order) <= sizeOf(volume)) return undefined;

  const primary = observeCopy(volume, copyOn(record, record.primary)!, nodeNamed);
  const standby = observeCopy(volume, peer, nodeNamed);
  const neededBytes = (primary.report.imageBytes ?? 0) - (standby.report.imageBytes ?? Infinity);
  if (neededBytes <= 0) return undefined;
  if (standby.obstacle !== undefined) return `the growth to ${order} waits, because ${obstacleText(standby)}`;
  // A standby that has met no problem is about to grow.
  if (standby.report.problem === undefined) return undefined;

  const directory = dirname(standby.path);
  const node = nodeNamed(standby.node);
  const freeBytes = node ? freeBytesOf(node, directory) : undefined;
  const free = freeBytes === undefined ? '' : `, and has ${mebibytes(freeBytes)} free`;
  return `the growth to ${order} waits for node ${standby.node}, which needs ${mebibytes(neededBytes)} more in ${directory}${free}`;
}

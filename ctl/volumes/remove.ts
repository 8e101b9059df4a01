import type { PersistentVolume } from '../../daemon/apimachinery/types/core-v1.ts';
import * as resources from '../../daemon/apimachinery/types/resources.ts';
import {
  directoryRemoved,
  isMissing,
  localPathObject,
  parseDirectoryName,
  usesDirectory,
} from '../../daemon/volumes/directories/rules/volume.ts';
import { hasAnyCopyOn } from '../../daemon/volumes/replication/rules/node-rights.ts';
import { apiOf } from '../client/api-client.ts';
import type { ControlClient } from '../client/services.ts';
import { type ConfirmFlags, confirmLosses, permanent, warnOfLosses } from '../losses/report.ts';
import { type OutputFlags, tell } from '../output/output.ts';
import { discardCopy } from './second-copies.ts';
import { isSecondCopy, listVolumes, notFound, type VolumeRow, volumeRows } from './volume-rows.ts';
import { waitForNode } from './wait-for-node.ts';

/** Gives the directory a Released volume with the policy Delete: the controller and the node do the rest. */
export async function requestRemoval(client: ControlClient, row: VolumeRow, volumes: readonly PersistentVolume[]) {
  const { volume: name, path } = row;
  const claims = await apiOf(client).items(resources.persistentvolumeclaims);
  // A node can report a directory for a claim that has no volume yet, and the claim would be bound to the order.
  const claim = claims.find(({ metadata, spec }) => (spec.volumeName || `pvc-${metadata.uid}`) === name)?.metadata;
  if (claim !== undefined)
    throw new Error(`${name} belongs to the claim ${claim.namespace}/${claim.name}: delete that first`);
  const other = volumes.find((volume) => volume.metadata.name !== name && usesDirectory(volume, path));
  if (other !== undefined)
    throw new Error(`the PersistentVolume ${other.metadata.name} uses the directory of ${name}: delete that first`);
  const existing = volumes.find(({ metadata }) => metadata.name === name);
  if (existing !== undefined) {
    if (!['Released', 'Failed'].includes(isMissing(existing) ? (existing.status?.phase ?? '') : row.status))
      throw new Error(`${name} is ${row.status}: only a Released volume can be removed`);
    const metadata = { resourceVersion: existing.metadata.resourceVersion };
    const change = { metadata, spec: { persistentVolumeReclaimPolicy: 'Delete' } };
    await apiOf(client).patch(resources.persistentvolumes, { name }, change, { type: 'merge' });
    return;
  }
  const volume = localPathObject(row, {
    capacity: { storage: '1' },
    accessModes: ['ReadWriteOnce'],
    persistentVolumeReclaimPolicy: 'Delete',
    claimRef: { ...parseDirectoryName(path)?.claim },
  });
  const request = { documents: JSON.stringify(volume), namespace: '', dryRun: false, force: false };
  for await (const { error } of client.apply(request)) if (error !== '') throw new Error(error);
}

const isRemoved = (volume: PersistentVolume): boolean => volume.status?.reason === directoryRemoved;

export const waitForRemoval = (client: ControlClient, row: VolumeRow, seconds: number): Promise<void> =>
  waitForNode(client, row, seconds, 'removed', isRemoved);

/** `balsactl volume remove`. */
export async function remove(
  client: ControlClient,
  name: string,
  seconds: number,
  flags: OutputFlags & ConfirmFlags & { node?: string },
): Promise<void> {
  const volumes = await listVolumes(client);
  const rows = (await volumeRows(client, volumes)).filter((one) => one.volume === name && one.status !== 'Leftover');
  const [row, second] = rows.filter(({ node }) => node === (flags.node ?? node));
  const volume = volumes.find(({ metadata }) => metadata.name === name);
  const { node = '' } = flags;
  if (volume?.status?.phase === 'Bound' && hasAnyCopyOn(volume, node) && !(row && isSecondCopy(row))) {
    const { namespace, name: claim } = volume.spec.claimRef ?? {};
    throw new Error(
      `${node} has a replicated copy of ${name}. To delete one that is only kept: balsactl volume discard-copy ${claim} -n ${namespace} --node ${node}`,
    );
  }
  if (row === undefined) return notFound(name);
  if (second !== undefined) throw new Error(`${row.node} and ${second.node} both have ${name}: choose one with --node`);
  if (['Orphaned', 'Split', 'Incoming'].includes(row.status) && volume !== undefined)
    throw new Error(`a PersistentVolume ${name} has another directory: remove ${row.path} on ${row.node}`);
  if (volume !== undefined && isSecondCopy(row)) {
    const loss = `this deletes the copy in ${row.path} on ${row.node}, with any files that the volume lacks`;
    await confirmLosses([permanent(loss)], flags);
    await discardCopy(client, volume, row, seconds);
  } else {
    await requestRemoval(client, row, volumes);
    const owner = row.claim ? `, which belonged to the claim ${row.claim},` : '';
    warnOfLosses([`this moves the files in ${row.path} on ${row.node}${owner} to the trash`]);
    await waitForRemoval(client, row, seconds);
  }
  tell(flags, `volume ${name} removed from ${row.node}`, { volume: name, node: row.node, path: row.path });
}

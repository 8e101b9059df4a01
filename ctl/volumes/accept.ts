import { podsUsing } from '../../daemon/apimachinery/claim-users.ts';
import type { PersistentVolume } from '../../daemon/apimachinery/types/core-v1.ts';
import * as resources from '../../daemon/apimachinery/types/resources.ts';
import {
  acceptRequestFor,
  isMissing,
  localPathOf,
  makeRequestAnnotation,
} from '../../daemon/volumes/directories/rules/volume.ts';
import { awaitedDirectoryOf, describeOperation, operationOf } from '../../daemon/volumes/operations/rules/operation.ts';
import { isReplicated, replicationOf } from '../../daemon/volumes/replication/rules/record.ts';
import { apiOf } from '../client/api-client.ts';
import type { ControlClient } from '../client/services.ts';
import { type ConfirmFlags, checkLosses, confirmLosses, type Loss, permanent } from '../losses/report.ts';
import { type OutputFlags, tell } from '../output/output.ts';
import { changeImport, waitForImport } from './imports.ts';
import { adoptCopy } from './second-copies.ts';
import { isSecondCopy, listVolumes, notFound, volumeRows } from './volume-rows.ts';
import { waitForNode } from './wait-for-node.ts';

/** A running pod keeps the directory that it has mounted, even if that was moved or its disk was detached. */
const runningPodLosses = (client: ControlClient, { spec }: PersistentVolume): Promise<Loss[]> =>
  checkLosses(async () => {
    const { namespace = '', name = '' } = spec.claimRef ?? {};
    const users = podsUsing(await apiOf(client).items(resources.pods, { namespace: namespace || 'default' }), name);
    const loss = "If its directory is no longer at the volume's path, all that it writes is lost at its next start";
    return users
      .filter(({ status }) => status?.phase === 'Running')
      .map(({ metadata }) => permanent(`pod ${namespace}/${metadata.name} still runs. ${loss}: stop it first`));
  });

/** Until its first copy is set up, a replicated volume is an ordinary one, which can be missing like any other. */
function requireNoCopies(volume: PersistentVolume, node = '<node>'): void {
  if (!isReplicated(volume) || replicationOf(volume)?.copies.some(({ state }) => state === 'Seed')) return;
  const { namespace, name } = volume.spec.claimRef ?? {};
  throw new Error(
    `${volume.metadata.name} is replicated, so nothing was changed. To choose one of its copies: balsactl volume use-copy ${name} -n ${namespace} --node ${node}`,
  );
}

/**
 * Asks the node to take what is at a missing volume's path, or else an empty directory, as the volume. `--node` takes
 * that node's copy instead.
 */
export async function accept(
  client: ControlClient,
  name: string,
  seconds: number,
  flags: OutputFlags & ConfirmFlags & { node?: string },
): Promise<void> {
  const volumes = await listVolumes(client);
  const volume = volumes.find(({ metadata }) => metadata.name === name);
  const local = volume && localPathOf(volume);
  if (volume === undefined || local === undefined) return notFound(name);
  requireNoCopies(volume, flags.node);
  if (flags.node !== undefined && flags.node !== local.node) {
    const copies = (await volumeRows(client, volumes)).filter(isSecondCopy);
    const copy = copies.find((row) => row.volume === name && row.node === flags.node);
    if (copy === undefined) throw new Error(`${flags.node} reports no copy of ${name}: see balsactl volume list`);
    await adoptCopy(client, volume, copy, seconds);
    return tell(flags, `volume ${name} is now the copy on ${copy.node}`, {
      volume: name,
      node: copy.node,
      path: copy.path,
    });
  }
  const operation = operationOf(volume);
  if (operation !== undefined && awaitedDirectoryOf(operation) !== undefined) {
    await changeImport(client, name, { isGivenUp: true });
    await waitForImport(client, name, seconds);
    return tell(flags, `volume ${name} starts empty on ${local.node}; the old files are kept`, { ...operation.target });
  }
  if (operation !== undefined && operation.type !== 'Backup')
    throw new Error(`${name} ${describeOperation(operation)}: wait, or balsactl volume cancel`);
  if (!isMissing(volume)) throw new Error(`${local.node} does not report ${name} as missing: nothing was changed`);
  await confirmLosses(await runningPodLosses(client, volume), flags);
  const annotations = { [makeRequestAnnotation]: String(acceptRequestFor(volume)) };
  const change = { metadata: { resourceVersion: volume.metadata.resourceVersion, annotations } };
  await apiOf(client).patch(resources.persistentvolumes, { name }, change, { type: 'merge' });
  await waitForNode(client, local, seconds, 'accepted', (now) => !isMissing(now));
  tell(flags, `volume ${name} accepted as it is on ${local.node}`, { ...local });
}

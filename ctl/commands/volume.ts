import { setTimeout as sleep } from 'node:timers/promises';
import type { Command } from 'commander';
import {
  acceptOrderFor,
  directoryRemoved,
  isMissing,
  type LocalPath,
  localPathObject,
  localPathOf,
  makeOrderAnnotation,
  makeOrderOf,
  orphansAnnotation,
  orphansOf,
  parseDirectoryName,
  usesDirectory,
} from '../../daemon/apimachinery/local-path.ts';
import type { Node, PersistentVolume, PersistentVolumeClaim } from '../../daemon/apimachinery/types/core-v1.ts';
import { nodeMatchesVolume } from '../../daemon/apimachinery/volume-match.ts';
import {
  type ApplyResponse,
  type ControlClient,
  PatchRequest_Type,
} from '../../proto/generated/balsa/control/v1/control.ts';
import { withServer } from '../client/call.ts';
import { flagSeconds } from '../command-line/durations.ts';
import { exitCodes } from '../command-line/exit-codes.ts';
import { list, patch } from '../objects/objects.ts';
import { formatColumns } from '../output/columns.ts';
import { jsonOption, type OutputFlags, tell, toJson } from '../output/output.ts';
import { cancel } from '../volumes/cancel.ts';
import { withVolumes } from '../volumes/follow.ts';
import { NamespaceOption } from './namespace-flag.ts';

const pollIntervalMs = 500;

interface VolumeRow extends LocalPath {
  /** The phase of its PersistentVolume, or `Missing`; `Orphaned` when it has none, and `Split` when that is on another node. */
  readonly status: string;
  readonly claim: string;
  readonly reclaimPolicy: string;
}

const listVolumes = (client: ControlClient): Promise<readonly PersistentVolume[]> =>
  list<PersistentVolume>(client, { resource: 'persistentvolumes' });

function reportedOrphans(node: Node): LocalPath[] {
  try {
    return orphansOf(node);
  } catch (error) {
    process.stderr.write(`Warning: node ${node.metadata.name}: ${orphansAnnotation}: ${(error as Error).name}\n`);
    return [];
  }
}

async function volumeRows(client: ControlClient, volumes: readonly PersistentVolume[]): Promise<VolumeRow[]> {
  const owned = volumes.flatMap((volume) => {
    const local = localPathOf(volume);
    if (local === undefined) return [];
    const { claimRef, persistentVolumeReclaimPolicy: reclaimPolicy = '' } = volume.spec;
    const claim = claimRef === undefined ? '' : `${claimRef.namespace}/${claimRef.name}`;
    const status = isMissing(volume) ? 'Missing' : (volume.status?.phase ?? 'Pending');
    return [{ ...local, status, claim, reclaimPolicy }];
  });
  const orphans = (await list<Node>(client, { resource: 'nodes' }))
    .flatMap((node) =>
      reportedOrphans(node).filter(
        ({ path }) => !volumes.some((volume) => usesDirectory(volume, path) && nodeMatchesVolume(node, volume)),
      ),
    )
    .map((local) => {
      const claim = parseDirectoryName(local.path)?.claim;
      const status = owned.some(({ path }) => path === local.path) ? 'Split' : 'Orphaned';
      return { ...local, status, claim: `${claim?.namespace}/${claim?.name}`, reclaimPolicy: '' };
    });
  return [...owned, ...orphans];
}

/** Gives the directory a Released volume with the policy Delete: the controller and the node do the rest. */
export async function orderRemoval(client: ControlClient, row: VolumeRow, volumes: readonly PersistentVolume[]) {
  const { volume: name, path } = row;
  const claims = await list<PersistentVolumeClaim>(client, { resource: 'persistentvolumeclaims', allNamespaces: true });
  const claim = claims.find(({ spec }) => spec.volumeName === name)?.metadata;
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
    const target = { resource: 'persistentvolumes', name, namespace: '' };
    await patch(client, target, { type: PatchRequest_Type.MERGE, patch: change });
    return;
  }
  const volume = localPathObject(row, {
    capacity: { storage: '1' },
    accessModes: ['ReadWriteOnce'],
    persistentVolumeReclaimPolicy: 'Delete',
    claimRef: { ...parseDirectoryName(path)?.claim },
  });
  const request = { documents: JSON.stringify(volume), namespace: '', dryRun: false, force: false };
  for await (const { error } of client.apply(request) as unknown as AsyncIterable<ApplyResponse>)
    if (error !== '') throw new Error(error);
}

/** Polls a volume until `isDone`, or until it is gone. `what`: such as "removed". */
async function waitForNode(
  client: ControlClient,
  { volume: name, node }: LocalPath,
  seconds: number,
  what: string,
  isDone: (volume: PersistentVolume) => boolean,
): Promise<void> {
  const deadline = performance.now() + seconds * 1000;
  for (;;) {
    const request = { resource: 'persistentvolumes', fieldSelector: `metadata.name=${name}` };
    const [volume] = await list<PersistentVolume>(client, request);
    if (volume === undefined || isDone(volume)) return;
    if (performance.now() >= deadline) {
      const why = (makeOrderOf(volume) === 0 && volume.status?.message) || 'is it running?';
      throw new Error(`${node} has not ${what} ${name} yet, and the request stays pending: ${why}`);
    }
    await sleep(pollIntervalMs);
  }
}

const isRemoved = (volume: PersistentVolume): boolean => volume.status?.reason === directoryRemoved;

export const waitForRemoval = (client: ControlClient, row: VolumeRow, seconds: number): Promise<void> =>
  waitForNode(client, row, seconds, 'removed', isRemoved);

function notFound(name: string): void {
  process.stderr.write(`balsactl: no local-path volume ${name}\nhint: balsactl volume list\n`);
  process.exitCode = exitCodes.notFound;
}

/** Orders the node to take what is at a missing volume's path, or else an empty directory, as the volume. */
async function accept(client: ControlClient, name: string, seconds: number, flags: OutputFlags): Promise<void> {
  const volume = (await listVolumes(client)).find(({ metadata }) => metadata.name === name);
  const local = volume && localPathOf(volume);
  if (volume === undefined || local === undefined) return notFound(name);
  if (!isMissing(volume)) throw new Error(`${local.node} does not report ${name} as missing: nothing was changed`);
  const annotations = { [makeOrderAnnotation]: String(acceptOrderFor(volume)) };
  const change = { metadata: { resourceVersion: volume.metadata.resourceVersion, annotations } };
  const target = { resource: 'persistentvolumes', name, namespace: '' };
  await patch(client, target, { type: PatchRequest_Type.MERGE, patch: change });
  await waitForNode(client, local, seconds, 'accepted', (now) => !isMissing(now));
  tell(flags, `volume ${name} accepted as it is on ${local.node}`, { ...local });
}

/** `balsactl volume list | accept | remove`. */
export function addVolume(program: Command): void {
  const volume = program.command('volume').description('the directories of local-path volumes on the nodes');
  volume
    .command('list')
    .description('list them, including those whose PersistentVolume is gone (Orphaned) or on another node (Split)')
    .addOption(jsonOption())
    .action((flags: OutputFlags) =>
      withServer(program, async (client) => {
        const rows = await volumeRows(client, await listVolumes(client));
        if (flags.output === 'json') return void process.stdout.write(toJson(rows));
        if (rows.length === 0) return void process.stderr.write('No volumes found\n');
        const cells = rows.map((row) => [row.volume, row.status, row.claim, row.reclaimPolicy, row.node, row.path]);
        process.stdout.write(formatColumns(['name', 'status', 'claim', 'reclaim', 'node', 'path'], cells));
      }),
    );
  volume
    .command('cancel <claim>')
    .description('stop and undo the backup, restore or move of a claim')
    .addOption(new NamespaceOption())
    .addOption(jsonOption())
    .action((claim: string, flags: OutputFlags) => withVolumes(program, (client) => cancel(client, claim, flags)));
  volume
    .command('accept <name>')
    .description('give up the data of a Missing volume, and go on with an empty directory or the one at its path')
    .option('--timeout <time>', 'how long to wait for the node', '1m')
    .addOption(jsonOption())
    .action((name: string, flags: OutputFlags & { timeout: string }) => {
      const seconds = flagSeconds('--timeout', flags.timeout);
      return withServer(program, (client) => accept(client, name, seconds, flags));
    });
  volume
    .command('remove <name>')
    .description('permanently delete the data of an Orphaned or Released volume')
    .option('--node <name>', 'which node, when several have a directory of that volume')
    .option('--timeout <time>', 'how long to wait for the node', '1m')
    .addOption(jsonOption())
    .action((name: string, flags: OutputFlags & { node?: string; timeout: string }) => {
      const seconds = flagSeconds('--timeout', flags.timeout);
      return withServer(program, async (client) => {
        const volumes = await listVolumes(client);
        const rows = (await volumeRows(client, volumes)).filter((one) => one.volume === name);
        const [row, second] = rows.filter(({ node }) => node === (flags.node ?? node));
        if (row === undefined) return notFound(name);
        if (second !== undefined)
          throw new Error(`${row.node} and ${second.node} both have ${name}: choose one with --node`);
        if (['Orphaned', 'Split'].includes(row.status) && volumes.some(({ metadata }) => metadata.name === name))
          throw new Error(`a PersistentVolume ${name} has another directory: remove ${row.path} on ${row.node}`);
        await orderRemoval(client, row, volumes);
        await waitForRemoval(client, row, seconds);
        tell(flags, `volume ${name} removed from ${row.node}`, { volume: name, node: row.node, path: row.path });
      });
    });
}

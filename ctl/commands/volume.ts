import { setTimeout as sleep } from 'node:timers/promises';
import type { Command } from 'commander';
import {
  directoryRemoved,
  type LocalPath,
  localPathObject,
  localPathOf,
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

const pollIntervalMs = 500;

interface VolumeRow extends LocalPath {
  /** The phase of its PersistentVolume; `Orphaned` when it has none, and `Split` when that is on another node. */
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
    return [{ ...local, status: volume.status?.phase ?? 'Pending', claim, reclaimPolicy }];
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
    if (!['Released', 'Failed'].includes(row.status))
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

export async function waitForRemoval(client: ControlClient, { volume: name, node }: VolumeRow, seconds: number) {
  const deadline = performance.now() + seconds * 1000;
  for (;;) {
    const request = { resource: 'persistentvolumes', fieldSelector: `metadata.name=${name}` };
    const [volume] = await list<PersistentVolume>(client, request);
    if (volume === undefined || volume.status?.reason === directoryRemoved) return;
    if (performance.now() >= deadline) {
      const why = volume.status?.message ?? 'is it running?';
      throw new Error(`${node} has not removed ${name} yet, and the request stays pending: ${why}`);
    }
    await sleep(pollIntervalMs);
  }
}

/** `balsactl volume list | remove`. */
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
        if (row === undefined) {
          process.stderr.write(`balsactl: no local-path volume ${name}\nhint: balsactl volume list\n`);
          process.exitCode = exitCodes.notFound;
          return;
        }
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

import type { PersistentVolume } from '../../daemon/apimachinery/types/core-v1.ts';
import * as resources from '../../daemon/apimachinery/types/resources.ts';
import { operationOf } from '../../daemon/volumes/operations/rules/operation.ts';
import { lookupIn, type NodeLookup } from '../../daemon/volumes/replication/rules/copy-health.ts';
import { replicationHealth } from '../../daemon/volumes/replication/rules/health.ts';
import { apiOf } from '../client/api-client.ts';
import { unlessForbidden } from '../client/errors.ts';
import type { ControlClient } from '../client/services.ts';
import { readUsages } from '../cluster/volume-usage.ts';
import { formatBytes, formatColumns } from '../output/columns.ts';
import { type OutputFlags, serialize } from '../output/output.ts';
import { oneLine } from '../output/terminal.ts';
import { decisionsOf, printDecisions } from './decisions.ts';
import { copiesCell, replicationNotes } from './replication.ts';
import { listVolumes, rowsOf } from './volume-rows.ts';

const headings = ['name', 'status', 'claim', 'reclaim', 'node', 'path', 'size', 'used', 'inodes', 'operation'];
const unknown = '<unknown>';

/** Returns the columns that come from the PersistentVolume. A leftover directory has no PersistentVolume, and so no reclaim policy. */
function factsOf(volume: PersistentVolume | undefined, nodeNamed: NodeLookup) {
  const operation = volume && operationOf(volume);
  return {
    size: volume?.spec.capacity?.['storage'],
    operation: operation && {
      type: operation.type,
      step: operation.step,
      node: operation.target.node,
      ...operation.progress,
      waitingFor: operation.waitingFor,
    },
    replication: volume && replicationHealth(volume, nodeNamed),
  };
}

/** `balsactl volume list`. */
export async function printVolumes(client: ControlClient, flags: OutputFlags, namespace?: string): Promise<void> {
  const volumes = await listVolumes(client);
  const byName = new Map(volumes.map((volume) => [volume.metadata.name, volume]));
  const nodes = await unlessForbidden(apiOf(client).items(resources.nodes));
  if (nodes === undefined)
    process.stderr.write('Warning: directories without a PersistentVolume are left out: you may not list nodes\n');
  const nodeNamed = lookupIn(nodes);
  const directories = rowsOf(volumes, nodes).filter(({ claim }) => !namespace || claim.startsWith(`${namespace}/`));
  const usages = await readUsages(client, directories);
  for (const problem of usages.problems) process.stderr.write(`Warning: ${oneLine(problem)}\n`);
  const rows = directories.map((row) => ({
    ...row,
    ...factsOf(row.reclaimPolicy === '' ? undefined : byName.get(row.volume), nodeNamed),
    // A missing volume shows no usage, because any files at its path are not the volume's.
    ...(row.status !== 'Missing' && usages.of(row)),
  }));
  const uncounted = directories.filter((row) => {
    const { availableBytes, usedBytes } = usages.of(row);
    return availableBytes !== undefined && usedBytes === undefined;
  });
  for (const node of new Set(uncounted.map(({ node }) => node)))
    process.stderr.write(`Warning: some volumes on ${oneLine(node)} are not counted yet: ask again\n`);
  if (flags.output) return void process.stdout.write(serialize(flags, rows));
  if (rows.length === 0) return void process.stderr.write('No volumes found\n');

  const replicated = rows.flatMap(({ volume, claim, replication }) =>
    replication ? { volume, claim, ...replication } : [],
  );
  const cells = rows.map(({ size, usedBytes, inodesUsed, operation, replication, ...row }) => [
    ...[row.volume, row.status, row.claim, row.reclaimPolicy, row.node, row.path],
    String(size ?? '<none>'),
    usedBytes === undefined ? unknown : formatBytes(usedBytes).replace(' ', ''),
    String(inodesUsed ?? unknown),
    operation === undefined ? '<none>' : `${operation.type}:${operation.step}`,
    ...(replication ? [replication.state, copiesCell(replication)] : ['<none>', '<none>']),
  ]);
  const shown = replicated.length > 0 ? [...headings, 'replication', 'copies'] : headings;
  const table = cells.map((line) => line.slice(0, shown.length));
  process.stdout.write(formatColumns(shown, table));
  process.stderr.write(printDecisions(await decisionsOf(client, rows, volumes)) + replicationNotes(replicated));
}

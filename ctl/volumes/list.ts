import type { ControlClient } from '../../proto/generated/balsa/control/v1/control.ts';
import { formatColumns } from '../output/columns.ts';
import { type OutputFlags, toJson } from '../output/output.ts';

import { decisionsOf, printDecisions } from './decisions.ts';
import { listVolumes, volumeRows } from './volume-rows.ts';

/** `balsactl volume list`. */
export async function printVolumes(client: ControlClient, flags: OutputFlags): Promise<void> {
  const rows = await volumeRows(client, await listVolumes(client));
  if (flags.output === 'json') return void process.stdout.write(toJson(rows));
  if (rows.length === 0) return void process.stderr.write('No volumes found\n');
  const cells = rows.map((row) => [row.volume, row.status, row.claim, row.reclaimPolicy, row.node, row.path]);
  process.stdout.write(formatColumns(['name', 'status', 'claim', 'reclaim', 'node', 'path'], cells));
  process.stderr.write(printDecisions(decisionsOf(rows)));
}

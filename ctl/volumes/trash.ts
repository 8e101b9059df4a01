// `balsactl volume trash` and `balsactl volume erase`.

import { grpcStatus, hasStatus } from '../../daemon/transport/grpc/status.ts';
import type { ListTrashResponse } from '../../proto/generated/balsa/control/v1/backups.ts';
import type { BackupsClient } from '../client/services.ts';
import { type ConfirmFlags, confirmLosses, permanent } from '../losses/report.ts';
import { formatBytes, formatColumns } from '../output/columns.ts';
import { type OutputFlags, serialize, tell } from '../output/output.ts';
import { ageOf, type BackupsFlags, warn } from './backups.ts';
import { describe } from './restore-advice.ts';

/** Newest first. An empty `namespace` or `claim` means all. */
export const trashOf = (client: BackupsClient, namespace: string, claim: string): Promise<ListTrashResponse> =>
  client.listTrash({ namespace, claim }).catch((error: unknown) => {
    if (!hasStatus(error, grpcStatus.unimplemented)) throw error;
    // compat(0.6.0): During a rolling upgrade, the server that answers may know no trash.
    return { entries: [], unavailable: [] };
  });

export async function printTrash(client: BackupsClient, claim: string, flags: BackupsFlags): Promise<void> {
  const namespace = flags.allNamespaces ? '' : (flags.namespace ?? 'default');
  const { entries, unavailable } = await trashOf(client, namespace, claim);
  for (const { reason } of unavailable) warn(reason);
  if (flags.output) return void process.stdout.write(serialize(flags, entries));
  if (entries.length === 0)
    return void process.stderr.write(`No entries found in the trash${namespace && ` of ${namespace} namespace`}.\n`);

  const headings = ['namespace', 'claim', 'entry', 'age', 'size', 'cause', 'node', 'note'];
  const rows = entries.map((entry) => [
    entry.namespace,
    entry.claim,
    entry.id,
    ageOf(entry),
    entry.usedBytes === 0n ? '-' : formatBytes(Number(entry.usedBytes)),
    entry.trashCause,
    entry.node,
    entry.doubt || (['', 'deleted claim'].includes(entry.origin) ? '' : entry.origin),
  ]);
  const shown = (row: string[]): string[] => row.slice(flags.allNamespaces ? 0 : 1);
  process.stdout.write(formatColumns(shown(headings), rows.map(shown)));
}

export interface EraseFlags extends OutputFlags, ConfirmFlags {
  readonly namespace?: string;
}

export async function eraseFromTrash(client: BackupsClient, id: string, flags: EraseFlags): Promise<void> {
  const { namespace = 'default' } = flags;
  const erase = (dryRun: boolean) => client.eraseTrash({ namespace, id, dryRun });
  const { entries } = await erase(true);
  await confirmLosses(
    entries.map((entry) => permanent(`this erases ${describe(entry)} on ${entry.node}`)),
    flags,
  );
  for (const entry of (await erase(false)).entries) tell(flags, `entry ${entry.id} erased from ${entry.node}`, entry);
}

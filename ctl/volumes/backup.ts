import { errorMessage } from '../../daemon/lib/errors.ts';
import { GrpcError } from '../../daemon/transport/grpc/status.ts';
import type { BackedUpClaimsResponse, CreateBackupRequest } from '../../proto/generated/balsa/control/v1/backups.ts';
import type { VolumeOperation } from '../../proto/generated/balsa/control/v1/volumes.ts';
import { isForbidden } from '../client/errors.ts';
import type { BackupsClient, VolumesClient } from '../client/services.ts';
import { type OutputFlags, tell } from '../output/output.ts';
import { escapeControls } from '../output/terminal.ts';
import { backupsOf } from './backups.ts';
import { follow } from './follow.ts';

export interface BackupClients {
  readonly backups: BackupsClient;
  readonly volumes: VolumesClient;
}

export interface BackupFlags extends OutputFlags {
  readonly all?: boolean;
  readonly namespace?: string;
  readonly isNamespaceImplied?: boolean;
}

/** Without `-n`, the claims of all namespaces, or of their own for users who may not list those. */
async function allClaims(client: BackupsClient, flags: BackupFlags): Promise<BackedUpClaimsResponse> {
  const list = (namespace: string) => client.listClaims({ namespace });
  if (flags.namespace !== undefined && !flags.isNamespaceImplied) return list(flags.namespace);
  return list('').catch((error: unknown) =>
    isForbidden(error) ? list(flags.namespace ?? 'default') : Promise.reject(error),
  );
}

const keyOf = ({ namespace, claim }: CreateBackupRequest): string => `${namespace}/${claim}`;

/** Returns the operations of the claim and of the other claims of its pods. They have begun after this call. */
async function order({ backups, volumes }: BackupClients, request: CreateBackupRequest): Promise<VolumeOperation[]> {
  let earlier: string | undefined;
  for (;;) {
    const { operation, wasInFlight, others } = await backups.create(request);
    earlier ??= operation!.id;
    if (!wasInFlight || (operation!.id !== earlier && operation!.claim === request.claim))
      return [operation!, ...others];
    await follow(volumes, operation!);
  }
}

async function report({ backups, volumes }: BackupClients, ordered: VolumeOperation, flags: BackupFlags | undefined) {
  const { id, namespace, claim, error, message } = await follow(volumes, ordered);
  if (error !== '') throw new Error(error);
  const line = escapeControls(`${namespace}/${claim}: ${message}`);
  // Standard output has a line for each claim that was asked for.
  if (flags === undefined) return void process.stderr.write(`also ${line}\n`);
  const made = flags.output ? await backupsOf(backups, namespace, claim) : [];
  tell(flags, line, { namespace, claim, ...made.find(({ operation }) => operation === id), message });
}

/** A restore of the cluster then knows every volume that was backed up. Other users than administrators save none. */
async function saveClusterSnapshot(client: BackupsClient, flags: BackupFlags): Promise<void> {
  const { id } = await client.saveClusterSnapshot({});
  if (id === '') process.stderr.write('The cluster is in an external etcd: back that up with etcdctl snapshot save.\n');
  else tell(flags, `the cluster's snapshot: backup ${id.slice(0, 8)}`, { clusterSnapshot: id });
}

/** `balsactl volume backup`: one claim after the other. A failure does not keep the others from their backups. */
export async function backUp(clients: BackupClients, names: readonly string[], flags: BackupFlags): Promise<void> {
  const { namespace = 'default' } = flags;
  const { claims: requests, leftOut } = flags.all
    ? await allClaims(clients.backups, flags)
    : { claims: names.map((claim) => ({ namespace, claim })), leftOut: [] };
  for (const each of leftOut) process.stderr.write(`${keyOf(each)} is not backed up: ${each.reason}\n`);
  if (requests.length === 0) process.stderr.write('No claim has a local-path volume to back up.\n');
  const failures: string[] = [];
  const failed = (request: CreateBackupRequest) => (error: unknown) => {
    if (requests.length === 1 && error instanceof GrpcError) throw error;
    failures.push(`the backup of ${keyOf(request)} failed: ${errorMessage(error)}`);
  };
  const waiting = new Set(requests.map(keyOf));
  for (const request of requests) {
    if (!waiting.has(keyOf(request))) continue;
    for (const operation of (await order(clients, request).catch(failed(request))) ?? [])
      await report(clients, operation, waiting.delete(keyOf(operation)) ? flags : undefined).catch(failed(operation));
  }
  if (flags.all)
    await saveClusterSnapshot(clients.backups, flags).catch((error: unknown) => {
      if (!isForbidden(error)) failures.push(`the cluster's snapshot was not saved: ${errorMessage(error)}`);
    });
  if (failures.length > 0) throw new Error(failures.join('\n'));
}

import { type ServiceError, status } from '@grpc/grpc-js';
import type {
  BackedUpClaimsResponse,
  BackupsClient,
  CreateBackupRequest,
  CreateBackupResponse,
  SaveClusterSnapshotResponse,
} from '../../proto/generated/balsa/control/v1/backups.ts';
import type { VolumesClient } from '../../proto/generated/balsa/control/v1/volumes.ts';
import { call } from '../client/call.ts';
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
async function allClaims(client: BackupsClient, flags: BackupFlags): Promise<CreateBackupRequest[]> {
  const list = async (namespace: string): Promise<CreateBackupRequest[]> =>
    (await call<BackedUpClaimsResponse>((done) => client.listClaims({ namespace }, done))).claims;
  if (flags.namespace !== undefined && !flags.isNamespaceImplied) return list(flags.namespace);
  return list('').catch((error: ServiceError) =>
    error.code === status.PERMISSION_DENIED ? list(flags.namespace ?? 'default') : Promise.reject(error),
  );
}

async function backUpOne({ backups, volumes }: BackupClients, request: CreateBackupRequest, flags: BackupFlags) {
  const order = () => call<CreateBackupResponse>((done) => backups.create(request, done));
  let ordered = await order();
  if (ordered.wasInFlight) {
    await follow(volumes, ordered.operation!);
    ordered = await order();
  }
  const { id, namespace, claim, error, message } = await follow(volumes, ordered.operation!);
  if (error !== '') throw new Error(error);
  const made = flags.output === 'json' ? await backupsOf(backups, namespace, claim) : [];
  const facts = { namespace, claim, ...made.find(({ operation }) => operation === id), message };
  tell(flags, escapeControls(`${namespace}/${claim}: ${message}`), facts);
}

/** A restore of the cluster then knows every volume that was backed up. Other users than administrators save none. */
async function saveClusterSnapshot(client: BackupsClient, flags: BackupFlags): Promise<void> {
  const { id } = await call<SaveClusterSnapshotResponse>((done) => client.saveClusterSnapshot({}, done));
  if (id === '') process.stderr.write('The cluster is in an external etcd: back that up with etcdctl snapshot save.\n');
  else tell(flags, `the cluster's snapshot: backup ${id.slice(0, 8)}`, { clusterSnapshot: id });
}

/** `balsactl volume backup`: one claim after the other. A failure does not keep the others from their backups. */
export async function backUp(clients: BackupClients, names: readonly string[], flags: BackupFlags): Promise<void> {
  const { namespace = 'default' } = flags;
  const requests = flags.all ? await allClaims(clients.backups, flags) : names.map((claim) => ({ namespace, claim }));
  if (requests.length === 0) process.stderr.write('No claim has a local-path volume to back up.\n');
  const failures: string[] = [];
  for (const request of requests)
    await backUpOne(clients, request, flags).catch((error: Error & Partial<ServiceError>) => {
      if (requests.length === 1 && error.details !== undefined) throw error;
      failures.push(`the backup of ${request.namespace}/${request.claim} failed: ${error.details ?? error.message}`);
    });
  if (flags.all)
    await saveClusterSnapshot(clients.backups, flags).catch(({ code, details, message }: ServiceError) => {
      if (code !== status.PERMISSION_DENIED)
        failures.push(`the cluster's snapshot was not saved: ${details ?? message}`);
    });
  if (failures.length > 0) throw new Error(failures.join('\n'));
}

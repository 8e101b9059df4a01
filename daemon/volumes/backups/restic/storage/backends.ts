// Which client the gateway uses for each kind of storage. The leader's restic reaches the same
// repository directly, so both must read the backup file alike.
//
// - S3 uses rclone, with the access key. The region is `AWS_DEFAULT_REGION`, else that in Amazon's
//   host name, else the bucket's answer. It is tested against `rclone serve s3`. A server without a
//   recent rclone uses the S3 library that uploads snapshots, which cannot list a path with an
//   apostrophe.
// - B2 uses rclone, with `B2_ACCOUNT_ID` and `B2_ACCOUNT_KEY`. It is tested against a stand-in.
// - Azure uses rclone, with `AZURE_ACCOUNT_NAME` and `AZURE_ENDPOINT_SUFFIX`, and the key, else the
//   SAS, else the CLI or the default identity. It is tested against Azurite, with a key and a SAS.
//   The archive's restic is built without Azure, so the leader's restic uses rclone for it too.
// - GCS uses rclone, with `GOOGLE_ACCESS_TOKEN`, else Google's default credentials. It is tested
//   against a stand-in.
// - SFTP uses OpenSSH's `sftp`, with the ssh options that restic gets and root's ssh configuration.
//   It is tested against sshd.
// - REST uses our own client, with the URL's user, else `RESTIC_REST_USERNAME` and
//   `RESTIC_REST_PASSWORD`. It is tested against awkward stand-ins, beside restic.
// - A directory uses our own client. It is tested on a tmpfs, beside restic.
//
// The HTTP clients follow `caCert`, `RESTIC_CACERT` and the server's proxy variables. A
// repository's programs end 15 s after its last request.
import type { BackupConfig, Repository } from '../../../../config/backup-config.ts';
import { isDirectory } from '../errors.ts';
import { directoryStorage } from './directory.ts';
import { rcloneStorage } from './rclone.ts';
import { azureRemote, b2Remote, gcsRemote, type RemoteOf, s3Remote } from './rclone-remotes.ts';
import { findRclone, requireRclone } from './rclone-versions.ts';
import { restStorage } from './rest.ts';
import { s3Storage } from './s3.ts';
import { findBucket, hasLongTermKey } from './s3-bucket.ts';
import { sftpStorage } from './sftp.ts';
import type { Storage, StorageContext } from './storage.ts';

interface Backend {
  serves(repository: Repository): boolean;
  open(repository: Repository, context: StorageContext): Storage | Promise<Storage>;
  /** Set if only rclone reaches the storage. */
  readonly remoteOf?: RemoteOf;
}

/** S3 also works on a server that has no working rclone, or Debian's old one. */
async function openS3(repository: Repository, context: StorageContext): Promise<Storage> {
  const bucket = await findBucket(repository, context.signal);
  const rclone = await findRclone(context.signal).catch(() => undefined);
  return rclone?.can('s3WithoutAcl') ? rcloneStorage(repository, s3Remote(bucket), context) : s3Storage(bucket);
}

const throughRclone = (scheme: string, remoteOf: RemoteOf): Backend => ({
  serves: ({ location }) => location.startsWith(scheme),
  open: async (repository, context) =>
    rcloneStorage(repository, remoteOf(repository, await requireRclone(context.signal)), context),
  remoteOf,
});

const backends: readonly Backend[] = [
  { serves: isDirectory, open: ({ location }) => directoryStorage(location.replace(/^local:/, '')) },
  {
    serves: ({ location, env }) => /^rest:https?:/.test(location) && env['RESTIC_TLS_CLIENT_CERT'] === undefined,
    open: restStorage,
  },
  { serves: ({ location }) => location.startsWith('sftp:'), open: sftpStorage },
  { serves: (repository) => repository.location.startsWith('s3:') && hasLongTermKey(repository), open: openS3 },
  throughRclone('b2:', b2Remote),
  throughRclone('azure:', azureRemote),
  throughRclone('gs:', gcsRemote),
];

/** Undefined for the kinds of storage that only restic itself can reach. */
export const backendOf = (repository: Repository): Backend | undefined =>
  backends.find((backend) => backend.serves(repository));

/**
 * Whether agents reach the storage themselves, with its credentials. `trustAgents` also holds for storage that needs
 * rclone, because a server may lack rclone.
 */
export function bypassesGateway({
  repository,
  trustAgents,
}: Pick<BackupConfig, 'repository' | 'trustAgents'>): boolean {
  const backend = backendOf(repository);
  return trustAgents && (backend === undefined || backend.remoteOf !== undefined);
}

/** Throws if the storage needs an rclone that this server lacks. An agent's restic would report only a status code. */
export async function checkRcloneFor(repository: Repository, signal: AbortSignal): Promise<void> {
  const remoteOf = backendOf(repository)?.remoteOf;
  if (remoteOf !== undefined) remoteOf(repository, await requireRclone(signal));
}

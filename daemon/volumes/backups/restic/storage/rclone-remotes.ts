// Translates a repository's location and restic's variables into an rclone remote.
import { posix } from 'node:path';
import type { Repository } from '../../../../config/backup-config.ts';
import { type Rclone, rcloneNeeded } from './rclone-versions.ts';
import type { Bucket } from './s3-bucket.ts';

export interface Remote {
  /** The bucket, and the repository's folder in it. */
  readonly path: string;
  /** A section of rclone's configuration. Options without a value are left out. */
  readonly options: Readonly<Record<string, string | boolean | undefined>>;
  /** Whether the storage verifies an upload whose checksum rclone does not know beforehand. */
  readonly verifiesStreams?: boolean;
}

export type RemoteOf = (repository: Repository, rclone: Rclone) => Remote;

/** Above the gateway's largest file, so that each upload is one request, as restic's is. */
const uploadCutoff = '200M';

/** As restic reads `<scheme>:bucket:path`. */
function parseLocation(location: string): { bucket: string; path: string } {
  const [, bucket = '', ...folder] = location.split(':');
  return { bucket, path: posix.join(bucket, posix.resolve('/', folder.join(':'))) };
}

export const s3Remote = (bucket: Bucket): Remote => ({
  path: `${bucket.name}/${bucket.prefix}`,
  options: {
    type: 's3',
    provider: bucket.provider,
    endpoint: bucket.origin,
    region: bucket.region,
    access_key_id: bucket.accessKeyId,
    secret_access_key: bucket.secretAccessKey,
    list_version: '2',
    upload_cutoff: uploadCutoff,
    no_check_bucket: true,
    no_head: true,
  },
});

export const b2Remote: RemoteOf = ({ location, env }) => ({
  path: parseLocation(location).path,
  // Without hard_delete, every lock would stay as a hidden version.
  options: { type: 'b2', account: env['B2_ACCOUNT_ID'], key: env['B2_ACCOUNT_KEY'], hard_delete: true },
  verifiesStreams: true,
});

/** Chooses the credentials in restic's order. */
export const azureRemote: RemoteOf = ({ location, env }, rclone) => {
  const { bucket, path } = parseLocation(location);
  const { AZURE_ACCOUNT_NAME: account, AZURE_ACCOUNT_KEY: key, AZURE_ACCOUNT_SAS: sas } = env;
  const domain = `blob.${env['AZURE_ENDPOINT_SUFFIX'] || 'core.windows.net'}`;
  const origin = `https://${account}.${domain}`;
  const endpoint = rclone.can('azureIdentity') ? origin : domain;
  const remoteWith = (credentials: Remote['options']): Remote => ({
    path,
    options: { type: 'azureblob', no_check_container: true, ...credentials },
  });
  if (key) return remoteWith({ endpoint, account, key });
  if (sas) return remoteWith({ sas_url: `${origin}/${bucket}?${sas.replace(/^\?/, '')}` });

  const usesCli = /^(1|t|true)$/i.test(env['AZURE_FORCE_CLI_CREDENTIAL'] ?? '');
  const feature = usesCli ? 'azureCli' : 'azureIdentity';
  if (!rclone.can(feature)) throw rcloneNeeded(feature);
  return remoteWith({ endpoint, account, use_az: usesCli, env_auth: !usesCli });
};

/** Without a token, rclone looks for Google's default credentials, such as GOOGLE_APPLICATION_CREDENTIALS, as restic does. */
export const gcsRemote: RemoteOf = ({ location, env }) => {
  const { GOOGLE_ACCESS_TOKEN: token, STORAGE_EMULATOR_HOST: emulator } = env;
  return {
    path: parseLocation(location).path,
    options: {
      type: 'gcs',
      token: token && JSON.stringify({ access_token: token, token_type: 'Bearer' }),
      endpoint: emulator && new URL('/storage/v1/', emulator.includes('://') ? emulator : `http://${emulator}`).href,
      // restic sets no ACL, and a bucket with uniform access refuses one.
      bucket_policy_only: true,
      no_check_bucket: true,
    },
  };
};

import { type Config, kebab, optionGroups } from './options.ts';
import { ConfigError } from './parse.ts';

export const s3OptionRows = optionGroups['Snapshots in S3'];
export type S3Options = Pick<Config, (typeof s3OptionRows)[number]['name'] | 'k3s'>;

export const usesS3 = (options: S3Options): boolean => options.etcdS3Bucket !== '';

/** The folder as a prefix of keys: empty, or with a slash at its end. */
export const s3Prefix = ({ etcdS3Folder }: S3Options): string =>
  etcdS3Folder
    .split('/')
    .filter((segment) => segment !== '')
    .map((segment) => `${segment}/`)
    .join('');

/** The URL below which the bucket's keys are. Throws ConfigError, without the endpoint: it may hold a password. */
export function s3BucketUrl({ etcdS3Endpoint, etcdS3Bucket, etcdS3BucketLookupType }: S3Options): URL {
  const text = etcdS3Endpoint.includes('://') ? etcdS3Endpoint : `https://${etcdS3Endpoint}`;
  const url = URL.canParse(text) ? new URL(text) : undefined;
  if (url === undefined || !['https:', 'http:'].includes(url.protocol) || url.search !== '' || url.hash !== '')
    throw new ConfigError('--etcd-s3-endpoint: expected host[:port], or an https:// or http:// URL');
  if (url.username !== '' || url.password !== '')
    throw new ConfigError('--etcd-s3-endpoint: credentials belong in --etcd-s3-credentials-file, not in the URL');
  // A wildcard certificate does not cover a bucket with a dot in its name.
  const prefersDns = url.hostname.endsWith('.amazonaws.com') && !etcdS3Bucket.includes('.');
  if (etcdS3BucketLookupType === 'path' || (etcdS3BucketLookupType === 'auto' && !prefersDns)) {
    url.pathname = `${url.pathname.replace(/\/$/, '')}/${etcdS3Bucket}`;
    return url;
  }
  const host = `${etcdS3Bucket.toLowerCase()}.${url.hostname}`;
  url.hostname = host;
  if (url.hostname !== host)
    throw new ConfigError('--etcd-s3-bucket-lookup-type dns: the endpoint must be a host name');
  return url;
}

const required = ['etcdS3Endpoint', 'etcdS3Bucket', 'etcdS3CredentialsFile'] as const;

/** Throws ConfigError unless the options are all unset, or name a bucket completely. Reads no file. */
export function validateS3Options(options: S3Options): void {
  const given = [...required, 'etcdS3Folder', 'etcdS3EndpointCa'] as const;
  const first = given.find((name) => options[name] !== '');
  if (first === undefined) return;
  const missing = required.filter((name) => options[name] === '').map((name) => `--${kebab(name)}`);
  if (missing.length > 0) throw new ConfigError(`--${kebab(first)} needs ${missing.join(' and ')}`);
  if (!/^[a-zA-Z0-9][\w.-]*$/.test(options.etcdS3Bucket))
    throw new ConfigError("--etcd-s3-bucket: expected the bucket's name alone; a folder goes in --etcd-s3-folder");
  if (options.etcdS3Folder.split('/').some((segment) => segment === '.' || segment === '..'))
    throw new ConfigError('--etcd-s3-folder: . and .. are not allowed');
  if (!/^[\w-]+$/.test(options.etcdS3Region)) throw new ConfigError('--etcd-s3-region: expected a name like us-east-1');
  if (options.etcdS3Timeout < 1) throw new ConfigError('--etcd-s3-timeout: must be more than 0');
  s3BucketUrl(options);
}

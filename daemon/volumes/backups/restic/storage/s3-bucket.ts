// Finds an S3 bucket's endpoint and region as restic does. rclone has to be told both.
import { posix } from 'node:path';
import type { S3mini } from 's3mini';
import type { Repository } from '../../../../config/backup-config.ts';
import { httpFetch } from '../../../../transport/http/s3-fetch.ts';
import { caCertOf } from '../access.ts';
import { idleTimeoutMs } from './storage.ts';

export interface Bucket {
  readonly origin: string;
  readonly name: string;
  /** Empty, or ends with a slash. */
  readonly prefix: string;
  readonly region: string;
  /** rclone's name for the service. */
  readonly provider: string;
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
  readonly ca: string | undefined;
}

const defaultRegion = 'us-east-1';
const amazonHost = /\/\/s3(?:[.-](?:dualstack\.)?[a-z]{2}-[a-z-]+-\d+|-external-1)?\.amazonaws\.com$/;
const regionInAmazonHost = /[.-]([a-z]{2}-[a-z-]+-\d+)\.(?:vpce\.)?amazonaws\.com(?:\.cn)?$/;
/** The services that need more than rclone's defaults. Those put the bucket's name into the path, where it may have dots. */
const providers = { GCS: /\/\/storage\.googleapis\.com$/, Alibaba: /\.aliyuncs\.com$/ };

/** As restic reads `s3:https://host/bucket/prefix`, `s3://host/bucket/prefix` and `s3:host/bucket/prefix`. */
export function parseS3Location(location: string): { origin: string; bucket: string; prefix: string } {
  const [, scheme = 'https://', path = ''] = /^s3:(https?:\/\/)?(?:\/\/)?(.*)$/s.exec(location) ?? [];
  const [host, bucket = '', ...folders] = path.split('/').filter((part) => part !== '');
  const decode = location.startsWith('s3:http') ? decodeURIComponent : String;
  return { origin: `${scheme}${host}`, bucket, prefix: posix.join('/', decode(folders.join('/')), '/').slice(1) };
}

/** The region in the answer to GetBucketLocation, or in the error of a request for another region. */
export function regionIn(document: string): string | undefined {
  const [, region] = /<(?:LocationConstraint|Region)\b[^>]*>([^<\s]+)</.exec(document) ?? [];
  return region === 'EU' ? 'eu-west-1' : region;
}

/**
 * Whether the repository's environment has a static access key. Without one, restic gets credentials from a file or a
 * role, which the gateway does not support.
 */
export const hasLongTermKey = ({ env }: Repository): boolean =>
  Boolean(env['AWS_ACCESS_KEY_ID'] && env['AWS_SECRET_ACCESS_KEY']) &&
  !Object.keys(env).some((name) => /^(AWS_SESSION_TOKEN|RESTIC_AWS_ASSUME_ROLE_ARN)$/.test(name));

export async function clientFor(
  { origin, name, region, accessKeyId, secretAccessKey, ca }: Bucket,
  signal: AbortSignal,
  onResponse?: (response: Response) => void,
): Promise<S3mini> {
  const fetch: typeof globalThis.fetch = async (url, request) => {
    const response = await httpFetch({ ca, idleTimeoutMs, signal })(url, request);
    onResponse?.(response);
    return response;
  };
  const { S3mini } = await import('s3mini');
  return new S3mini({ accessKeyId, secretAccessKey, endpoint: `${origin}/${name}`, region, fetch });
}

export const statusOf = (error: unknown): number => Number((error as { status?: number }).status);

/** A server that refuses the question may still name the region, in its error or in a header. */
async function askForRegion(bucket: Bucket, signal: AbortSignal): Promise<string> {
  let inHeader: string | null = null;
  const client = await clientFor(bucket, signal, ({ headers }) => {
    inHeader = headers.get('x-amz-bucket-region');
  });
  try {
    const response = await client.getObjectRaw('', true, 0, undefined, { location: '' });
    return regionIn(await response.text()) ?? defaultRegion;
  } catch (error) {
    const status = statusOf(error);
    const isRefusal = (status < 500 && status !== 429) || status === 501;
    if (!isRefusal) throw error;
    return regionIn(String((error as { body?: string }).body)) ?? inHeader ?? defaultRegion;
  }
}

export async function findBucket(repository: Repository, signal: AbortSignal): Promise<Bucket> {
  const { location, env } = repository;
  const { origin, bucket: name, prefix } = parseS3Location(location);
  const bucket: Bucket = {
    origin,
    name,
    prefix,
    region: defaultRegion,
    provider: Object.entries(providers).find(([, host]) => host.test(origin))?.[0] ?? 'Other',
    accessKeyId: env['AWS_ACCESS_KEY_ID'] ?? '',
    secretAccessKey: env['AWS_SECRET_ACCESS_KEY'] ?? '',
    ca: await caCertOf(repository),
  };

  const stated = env['AWS_DEFAULT_REGION'] || regionInAmazonHost.exec(origin)?.[1];
  const region = stated ?? (await askForRegion(bucket, signal));
  // Amazon redirects a request that goes to another region's host.
  const isOtherHost = amazonHost.test(origin) && !origin.includes(region);
  return {
    ...bucket,
    region,
    origin: isOtherHost ? origin.replace(amazonHost, `//s3.${region}.amazonaws.com`) : origin,
  };
}

// A repository in an S3 bucket, with a long-term access key.
import { createReadStream } from 'node:fs';
import { ReadableStream } from 'node:stream/web';
import type { S3mini } from 's3mini';
import type { Repository } from '../../config/backup-config.ts';
import { httpFetch } from '../../transport/http/s3-fetch.ts';
import { idleTimeoutMs, layoutPathOf, maxListedFiles, type Storage, tooManyFiles } from './storage.ts';

const defaultRegion = 'us-east-1';

/** As restic reads `s3:https://host/bucket/prefix`, `s3://host/bucket/prefix` and `s3:host/bucket/prefix`. */
export function parseS3Location(location: string): { origin: string; bucket: string; prefix: string } {
  const [, scheme = 'https://', path = ''] = /^s3:(https?:\/\/)?(?:\/\/)?(.*)$/s.exec(location) ?? [];
  const [host, bucket = '', ...folders] = path.split('/').filter((part) => part !== '');
  const decode = location.startsWith('s3:http') ? decodeURIComponent : String;
  return { origin: `${scheme}${host}`, bucket, prefix: folders.map((folder) => `${decode(folder)}/`).join('') };
}

/** The region in the answer to GetBucketLocation, or in the error of a request for another region. */
export function regionIn(document: string): string | undefined {
  const [, region] = /<(?:LocationConstraint|Region)\b[^>]*>([\w-]+)</.exec(document) ?? [];
  return region === 'EU' ? 'eu-west-1' : region;
}

const statusOf = (error: unknown): unknown => (error as { status?: number }).status;

/**
 * Whether the repository's environment has a static access key. Without one, restic gets credentials from a file or a
 * role, which the gateway does not support.
 */
export const hasLongTermKey = ({ env }: Repository): boolean =>
  Boolean(env['AWS_ACCESS_KEY_ID'] && env['AWS_SECRET_ACCESS_KEY']) &&
  !Object.keys(env).some((name) => /^(AWS_SESSION_TOKEN|RESTIC_AWS_ASSUME_ROLE_ARN)$/.test(name));

export function s3Storage({ location, env, caCert }: Repository): Storage {
  const { origin, bucket, prefix } = parseS3Location(location);
  let region = env['AWS_DEFAULT_REGION'];

  async function clientFor(region: string, signal: AbortSignal): Promise<S3mini> {
    return new (await import('s3mini')).S3mini({
      accessKeyId: env['AWS_ACCESS_KEY_ID'] ?? '',
      secretAccessKey: env['AWS_SECRET_ACCESS_KEY'] ?? '',
      // Amazon redirects a request that goes to another region's host.
      endpoint: `${origin.replace(/\/\/s3\.amazonaws\.com$/, `//s3.${region}.amazonaws.com`)}/${bucket}`,
      region,
      fetch: httpFetch({ ca: caCert, idleTimeoutMs, signal }),
    });
  }

  /**
   * Asks the bucket for its region, as restic does. If the access key is not allowed to ask, the region is taken from
   * the host name.
   */
  async function findRegion(signal: AbortSignal): Promise<string> {
    const [, ofHost = defaultRegion] = /\/\/s3[.-](?:dualstack\.)?([a-z0-9-]+)\.[^.]+\.[^.]+/.exec(origin) ?? [];
    const client = await clientFor(ofHost, signal);
    const document = await client.getObjectRaw('', true, 0, undefined, { location: '' }).then(
      (response) => response.text(),
      (error: unknown) =>
        Number(statusOf(error)) < 500 ? String((error as { body?: string }).body) : Promise.reject(error),
    );
    return regionIn(document) ?? ofHost;
  }

  async function call<T>(path: string, signal: AbortSignal, use: (client: S3mini, key: string) => Promise<T>) {
    region ??= await findRegion(signal);
    return use(await clientFor(region, signal), `${prefix}${layoutPathOf(path)}`);
  }

  return {
    list: (folder, signal) =>
      call(`${folder}/`, signal, async (client, key) => {
        const objects = await client.listObjects('/', key, maxListedFiles + 1);
        if (objects === null) throw new Error('the bucket does not exist');
        if (objects.length > maxListedFiles) throw tooManyFiles(folder);
        return objects.map(({ Key, Size }) => ({ name: Key.slice(key.length), size: Size }));
      }),
    read: (path, { start, end }, use, signal) =>
      call(path, signal, async (client, key) => {
        const isWhole = start === 0 && end === undefined;
        const response = await client
          .getObjectRaw(key, isWhole, start, end === undefined ? undefined : end + 1)
          .catch((error: unknown) => (statusOf(error) === 404 ? undefined : Promise.reject(error)));
        if (!response?.body) return false;
        await use(response.body, Number(response.headers.get('content-length')));
        return true;
      }),
    write: (path, upload, signal) =>
      call(path, signal, async (client, key) => {
        // Buckets with Object Lock require this header.
        const headers: Record<string, string> = { 'content-md5': upload.md5 };
        const content = createReadStream(upload.path);
        try {
          const body = ReadableStream.from(content);
          await (await client.putObject(key, body, undefined, undefined, headers, upload.size)).arrayBuffer();
        } finally {
          content.destroy();
        }
      }),
    remove: (path, signal) => call(path, signal, async (client, key) => void (await client.deleteObject(key))),
  };
}

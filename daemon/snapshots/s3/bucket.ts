import { createHash } from 'node:crypto';
import { createReadStream, statSync } from 'node:fs';
import { ReadableStream } from 'node:stream/web';
import type { S3mini } from 's3mini';
import { readTextFile } from '../../apimachinery/text-file.ts';
import { type S3Options, s3BucketUrl, s3Prefix } from '../../config/s3-options.ts';
import { errorMessage } from '../../lib/errors.ts';
import { SnapshotFileError } from '../../store/snapshot/snapshot-file.ts';
import { httpFetch } from '../../transport/http/s3-fetch.ts';
import { decryptSnapshot } from '../encrypted-snapshot.ts';
import { readCredentials } from './credentials.ts';

/** Says what failed and where. It has no cause: a server's error document may quote the access key and the signature. */
class BucketError extends Error {
  override readonly name = 'BucketError';
}

export interface BucketObject {
  /** The key without the folder. */
  readonly name: string;
  readonly size: number;
  readonly modifiedAt: Date;
}

const checkRegion = 'check --etcd-s3-region and --etcd-s3-endpoint';
const checkCredentials = 'check --etcd-s3-credentials-file';
const checkCa = "give the endpoint's CA in --etcd-s3-endpoint-ca";
/** Advice for the user, keyed by S3's or Node's error code. */
const advice: ReadonlyMap<unknown, string> = new Map([
  ['AccessDenied', 'the access key must be allowed to list, get, put and delete objects'],
  ['AuthorizationHeaderMalformed', checkRegion],
  ['PermanentRedirect', checkRegion],
  ['InvalidAccessKeyId', checkCredentials],
  ['SignatureDoesNotMatch', checkCredentials],
  ['RequestTimeTooSkewed', "set this host's clock"],
  ['DEPTH_ZERO_SELF_SIGNED_CERT', checkCa],
  ['SELF_SIGNED_CERT_IN_CHAIN', checkCa],
  ['UNABLE_TO_VERIFY_LEAF_SIGNATURE', checkCa],
  ['UNABLE_TO_GET_ISSUER_CERT_LOCALLY', checkCa],
]);

async function digestOf(algorithm: 'md5' | 'sha256', content: AsyncIterable<Uint8Array>): Promise<string> {
  const hash = createHash(algorithm);
  for await (const chunk of content) hash.update(chunk);
  return hash.digest('base64');
}

/** One folder of an S3 bucket. Each call reads the credentials again, so that they can be rotated, and throws BucketError. */
export class Bucket {
  readonly #options: S3Options;
  readonly #prefix: string;
  readonly #signal: AbortSignal | undefined;

  constructor(options: S3Options, signal?: AbortSignal) {
    this.#options = options;
    this.#prefix = s3Prefix(options);
    this.#signal = signal;
  }

  /** Such as `s3://bucket/folder/name`. */
  urlOf(name: string): string {
    return `s3://${this.#options.etcdS3Bucket}/${this.#prefix}${name}`;
  }

  /** The objects in the folder itself. */
  list(): Promise<BucketObject[]> {
    return this.#call('list', '', async (client) => {
      const objects = await client.listObjects('/', this.#prefix, undefined, { delimiter: '/' });
      if (objects === null) throw new Error('there is no such bucket: create it, or check --etcd-s3-bucket');
      return objects
        .filter(({ Key }) => Key.startsWith(this.#prefix))
        .map(({ Key, Size, LastModified }) => ({
          name: Key.slice(this.#prefix.length),
          size: Size,
          modifiedAt: LastModified,
        }))
        .filter(({ name }) => name !== '' && !name.includes('/'));
    });
  }

  /** Uploads a file and reads it back. It is one request, as an interrupted multipart upload would leave its parts behind. */
  upload(name: string, file: string): Promise<void> {
    return this.#call('upload', name, async (client, key) => {
      // With this the server refuses a body that is cut short. Buckets with Object Lock require it.
      const headers: Record<string, string> = { 'content-md5': await digestOf('md5', createReadStream(file)) };
      const content = createReadStream(file);
      try {
        const body = ReadableStream.from(content);
        const response = await client.putObject(key, body, undefined, undefined, headers, statSync(file).size);
        await response.arrayBuffer();
      } finally {
        content.destroy();
      }
      if (await isSame(client, key, file)) return;
      await client.deleteObject(key);
      throw new Error('it was read back with other content, and has been removed');
    });
  }

  /** Whether the object is there with the content of the file. With a password, the object must decrypt to that content. */
  matches(name: string, file: string, password?: string): Promise<boolean> {
    return this.#call('verify', name, (client, key) => isSame(client, key, file, password));
  }

  async *download(name: string): AsyncGenerator<Uint8Array> {
    const response = await this.#call('download', name, (client, key) => client.getObjectResponse(key));
    try {
      if (!response?.body) throw new Error('there is no such object: see balsactl snapshot list --s3');
      yield* response.body;
    } catch (error) {
      throw this.#failure('download', name, error);
    }
  }

  remove(name: string): Promise<void> {
    return this.#call('delete', name, async (client, key) => void (await client.deleteObject(key)));
  }

  async #call<T>(verb: string, name: string, use: (client: S3mini, key: string) => Promise<T>): Promise<T> {
    const { etcdS3CredentialsFile, etcdS3EndpointCa, etcdS3Region, etcdS3Timeout } = this.#options;
    try {
      const ca = etcdS3EndpointCa === '' ? undefined : readTextFile(etcdS3EndpointCa);
      const client = new (await import('s3mini')).S3mini({
        ...readCredentials(etcdS3CredentialsFile, this.#options.k3s?.secrets.etcdS3CredentialsFile),
        endpoint: s3BucketUrl(this.#options).href,
        region: etcdS3Region,
        fetch: httpFetch({
          ca,
          idleTimeoutMs: etcdS3Timeout,
          timeoutOption: '--etcd-s3-timeout',
          signal: this.#signal,
        }),
      });
      return await use(client, `${this.#prefix}${name}`);
    } catch (error) {
      throw this.#failure(verb, name, error);
    }
  }

  #failure(verb: string, name: string, error: unknown): BucketError {
    // The code in the message is the server's text, and ends up on a terminal.
    const reason = errorMessage(error)
      .replace(/\p{Cc}/gu, ' ')
      .slice(0, 300);
    const hint = advice.get((error as { code?: unknown }).code);
    const where = `${this.urlOf(name)} at ${s3BucketUrl(this.#options).host}`;
    return new BucketError(`cannot ${verb} ${where}: ${reason}${hint === undefined ? '' : `: ${hint}`}`);
  }
}

async function isSame(client: S3mini, key: string, file: string, password?: string): Promise<boolean> {
  const body = (await client.getObjectResponse(key))?.body;
  if (!body) return false;
  try {
    const content = password === undefined ? body : decryptSnapshot(body, password);
    return (await digestOf('sha256', content)) === (await digestOf('sha256', createReadStream(file)));
  } catch (error) {
    if (error instanceof SnapshotFileError) return false;
    throw error;
  }
}

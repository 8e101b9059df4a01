// A repository in an S3 bucket, for a server without a recent rclone.
import { ReadableStream } from 'node:stream/web';
import type { S3mini } from 's3mini';
import { type Bucket, clientFor, statusOf } from './s3-bucket.ts';
import { contentOf, layoutPathOf, maxListedFiles, type Storage, tooManyFiles } from './storage.ts';

export function s3Storage(bucket: Bucket): Storage {
  async function call<T>(path: string, signal: AbortSignal, use: (client: S3mini, key: string) => Promise<T>) {
    return use(await clientFor(bucket, signal), `${bucket.prefix}${layoutPathOf(path)}`);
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
        await use(response.body, Number(response.headers.get('content-length') ?? Number.NaN));
        return true;
      }),
    write: (path, upload, signal) =>
      call(path, signal, async (client, key) => {
        // Buckets with Object Lock require this header.
        const headers: Record<string, string> = { 'content-md5': upload.md5 };
        const content = contentOf(upload.path);
        try {
          const body = ReadableStream.from(content);
          await (await client.putObject(key, body, undefined, undefined, headers, upload.size)).arrayBuffer();
        } finally {
          await content.return(undefined);
        }
      }),
    remove: (path, signal) => call(path, signal, async (client, key) => void (await client.deleteObject(key))),
  };
}

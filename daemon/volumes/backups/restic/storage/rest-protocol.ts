// restic's REST protocol, which REST servers and rclone speak:
// https://restic.readthedocs.io/en/stable/100_references.html#rest-backend.
import type { Readable } from 'node:stream';
import { type Storage, type StoredFile, tooManyFiles, type Upload } from './storage.ts';

/** The version of the protocol whose lists have sizes. */
export const restMediaType = 'application/vnd.x.restic.rest.v2';
const maxListLength = 16 << 20;

export interface RestRequest {
  readonly method: 'GET' | 'HEAD' | 'POST' | 'DELETE';
  readonly headers: Readonly<Record<string, string | number>>;
  readonly upload?: Upload;
  readonly signal: AbortSignal;
}

export interface RestResponse {
  /** NaN if the server states none. */
  readonly length: number;
  readonly body: Readable;
}

/** Returns undefined if there is no such file, and rejects after any other failure. */
export type Send = (path: string, request: RestRequest) => Promise<RestResponse | undefined>;

export function restProtocolStorage(send: Send): Storage {
  const headers = { accept: restMediaType };

  /** Version 1 of the protocol lists only names. Sizes matter, because restic ignores an empty lock. */
  async function stat(folder: string, name: string, signal: AbortSignal): Promise<StoredFile | undefined> {
    const response = await send(`${folder}/${encodeURIComponent(name)}`, { method: 'HEAD', headers, signal });
    response?.body.resume();
    return response && { name, size: response.length };
  }

  return {
    async list(folder, signal) {
      const response = await send(`${folder}/`, { method: 'GET', headers, signal });
      if (response === undefined) return [];

      let text = '';
      for await (const chunk of response.body.setEncoding('utf8')) {
        text += chunk;
        if (text.length > maxListLength) throw tooManyFiles(folder);
      }

      const entries: readonly (StoredFile | string)[] = JSON.parse(text) ?? [];
      const files: StoredFile[] = [];
      for (const entry of entries) {
        const file = typeof entry === 'string' ? await stat(folder, entry, signal) : entry;
        if (file !== undefined) files.push(file);
      }
      return files;
    },
    async read(path, { start, end }, use, signal) {
      const range = start === 0 && end === undefined ? undefined : { range: `bytes=${start}-${end ?? ''}` };
      const response = await send(path, { method: 'GET', headers: { ...headers, ...range }, signal });
      if (response === undefined) return false;
      await use(response.body, response.length).finally(() => response.body.destroy());
      return true;
    },
    async write(path, upload, signal) {
      const content = { 'content-length': upload.size, 'content-type': 'application/octet-stream' };
      const response = await send(path, { method: 'POST', headers: { ...headers, ...content }, upload, signal });
      if (response === undefined) throw new Error('the storage answers an upload with 404 Not Found');
      response.body.resume();
    },
    remove: async (path, signal) => void (await send(path, { method: 'DELETE', headers, signal }))?.body.resume(),
  };
}

// Small stand-ins for the storage of backups. Each keeps its files in a map.
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import { createServer as createTlsServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { buffer } from 'node:stream/consumers';
import type { Test } from 'tap';
import type { KeyPair } from '../../../daemon/transport/tls/certificate.ts';

export type Files = Map<string, Buffer>;

export interface Call {
  readonly request: IncomingMessage;
  readonly response: ServerResponse;
  readonly method: string;
  readonly path: string;
  readonly query: URLSearchParams;
  readonly body: Buffer;
}

/** Returns the port. With a certificate, that is 443. */
export async function listen(t: Test, handle: (call: Call) => unknown, tls?: KeyPair): Promise<number> {
  const onRequest = async (request: IncomingMessage, response: ServerResponse) => {
    const { pathname, searchParams: query } = new URL(request.url ?? '', 'http://host');
    const body = await buffer(request).catch(() => undefined);
    if (body)
      handle({ request, response, method: request.method ?? '', path: decodeURIComponent(pathname), query, body });
  };
  const server = tls ? createTlsServer(tls, onRequest) : createServer(onRequest);
  await once(server.listen(tls ? 443 : 0, '127.0.0.1'), 'listening');
  t.teardown(() => server.close().closeAllConnections());
  return (server.address() as AddressInfo).port;
}

export const answer = ({ response }: Call, status: number, json?: unknown, headers = {}) =>
  response.writeHead(status, headers).end(JSON.stringify(json));

export const namesBelow = (files: Files, prefix: string) => [...files.keys()].filter((name) => name.startsWith(prefix));

function sendFile({ request, response }: Call, file: Buffer, headers = {}) {
  const [range, from = 0, to] = /(\d+)-(\d+)?/.exec(request.headers.range ?? '') ?? [];
  const part = file.subarray(Number(from), to ? Number(to) + 1 : undefined);
  if (range) response.setHeader('content-range', `bytes ${from}-${Number(from) + part.length - 1}/${file.length}`);
  return response.writeHead(range ? 206 : 200, { 'content-length': part.length, ...headers }).end(part);
}

/** Like rest-server, it refuses to overwrite a file. */
export function serveRest(files: Files, call: Call) {
  const { method, path, body } = call;
  if (path.endsWith('/')) {
    const list = namesBelow(files, path).map((name) => ({
      name: name.slice(path.length),
      size: files.get(name)?.length,
    }));
    return answer(call, 200, list, { 'content-type': 'application/vnd.x.restic.rest.v2' });
  }

  const file = files.get(path);
  if (method === 'POST') {
    if (!file) files.set(path, body);
    return answer(call, file ? 403 : 200);
  }
  if (method === 'DELETE') return answer(call, files.delete(path) ? 200 : 404);
  return file ? sendFile(call, file) : answer(call, 404);
}

/** The bucket `bucket`, for the token `s3cret`. It has uniform access, and so refuses an ACL. */
export function serveGcs(files: Files, call: Call) {
  const { request, method, path, query, body } = call;
  const fail = (code: number) => answer(call, code, { error: { code, message: 'refused' } });
  const describe = (name: string) => ({
    name,
    size: String(files.get(name)?.length),
    updated: '2026-01-01T00:00:00Z',
    mediaLink: `http://${request.headers.host}/storage/v1/b/bucket/o/${name}?alt=media`,
  });
  if (path === '/token') return answer(call, 200, { access_token: 's3cret', token_type: 'Bearer' });
  if (request.headers.authorization !== 'Bearer s3cret') return fail(401);
  if (query.has('predefinedAcl') || !path.includes('/b/bucket/o')) return fail(400);

  if (method === 'POST') {
    const parts = body.toString('latin1').matchAll(/\r\n\r\n(.*?)\r\n--[0-9a-f]{60}/gs);
    const [metadata = '', content = ''] = [...parts].map(([, part]) => part);
    const { name } = JSON.parse(metadata);
    files.set(name, Buffer.from(content, 'latin1'));
    return answer(call, 200, describe(name));
  }
  const [, name] = path.split('/o/');
  if (!name) return answer(call, 200, { items: namesBelow(files, query.get('prefix') ?? '').map(describe) });

  const file = files.get(name);
  if (!file) return fail(404);
  if (method === 'DELETE') return files.delete(name) && answer(call, 204);
  return query.get('alt') === 'media' ? sendFile(call, file) : answer(call, 200, describe(name));
}

/** The bucket `bucket`, for the key `id` with the secret `s3cret`. A file's ID is its name. */
export function serveB2(files: Files, call: Call) {
  const { request, path, query, body } = call;
  const url = `https://${request.headers.host}`;
  const sha1Of = (name: string) =>
    createHash('sha1')
      .update(files.get(name) ?? '')
      .digest('hex');
  const describe = (name: string) => {
    const size = files.get(name)?.length;
    return { fileId: name, fileName: name, action: 'upload', size, contentLength: size, contentSha1: sha1Of(name) };
  };
  const authorizationToken = `Basic ${btoa('id:s3cret')}`;
  if (request.headers.authorization !== authorizationToken)
    return answer(call, 401, { status: 401, code: 'unauthorized' });

  const urls = { apiUrl: url, downloadUrl: url };
  const methods: Record<string, () => unknown> = {
    b2_authorize_account: () => ({ authorizationToken, ...urls, apiInfo: { storageApi: urls } }),
    b2_list_buckets: () => ({ buckets: [{ bucketId: '1', bucketName: 'bucket' }] }),
    b2_create_bucket: () => ({ bucketId: '1', bucketName: 'bucket' }),
    b2_get_upload_url: () => ({ bucketId: '1', uploadUrl: `${url}/upload`, authorizationToken }),
    b2_list_file_names: () => ({ files: namesBelow(files, JSON.parse(String(body)).prefix).map(describe) }),
    b2_delete_file_version: () => files.delete(JSON.parse(String(body)).fileId) && {},
    upload() {
      const name = decodeURIComponent(String(request.headers['x-bz-file-name']));
      // The content's SHA-1 follows it.
      files.set(name, body.subarray(0, -40));
      return describe(name);
    },
  };
  const method = methods[path.replace(/.*\//, '')];
  if (method) return answer(call, 200, method());

  const name = query.get('fileId') ?? path.replace('/file/bucket/', '');
  const file = files.get(name);
  if (!file) return answer(call, 404, { status: 404, code: 'not_found' });
  return sendFile(call, file, { 'x-bz-file-id': name, 'x-bz-file-name': name, 'x-bz-content-sha1': sha1Of(name) });
}

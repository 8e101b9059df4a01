import { Readable } from 'node:stream';
import type {
  ImagesResponse,
  ImportImagesRequest,
  ListImagesRequest,
  RemoveImageRequest,
} from '../../proto/generated/balsa/control/v1/images.ts';
import { apiError } from '../apimachinery/api-error.ts';
import { type ControlCall, firstRequest } from '../rpc/call-adapters.ts';
import { kubeletProxyPath, type RestCaller, type RestRequest } from '../rpc/rest-caller.ts';
import { boundedText, lostMessage, type RestResponse } from '../rpc/rest-response.ts';

/** A kubelet waits as long for containerd on a slow disk. */
const timeoutMinutes = 10;

/** An image in the response of the kubelet's `/images`. */
interface KubeletImage {
  readonly name: string;
  readonly id?: string;
  readonly bytes?: number;
  readonly isImported?: boolean;
}

interface KubeletAnswer {
  readonly images?: readonly KubeletImage[];
  readonly supportsGrants?: boolean;
  readonly error?: string;
  readonly code?: number;
}

/** A refusal comes before the end of the upload, and so before the end of the response. */
async function firstLine(body: RestResponse['body']): Promise<string> {
  const text = await boundedText(body, (chunk) => chunk.includes('\n'));
  const end = text.indexOf('\n');
  if (end < 0) throw apiError('ServiceUnavailable', lostMessage);
  return text.slice(0, end);
}

/** Sends a request to a kubelet's `/images`, and reads the answer. `send` is called at once. */
export async function askForImages(
  node: string,
  send: (path: string) => Promise<RestResponse>,
): Promise<ImagesResponse> {
  const { body } = await send(kubeletProxyPath(node, 'images'));
  const { images = [], supportsGrants = false, code, error } = JSON.parse(await firstLine(body)) as KubeletAnswer;
  if (error !== undefined) throw apiError('', error, undefined, code);
  return {
    supportsGrants,
    images: images.map(({ name, id = '', bytes = 0, isImported = false }) => ({
      name,
      id,
      size: BigInt(bytes),
      imported: isImported,
    })),
  };
}

function askInTime(caller: RestCaller, node: string, request: Omit<RestRequest, 'path'>): Promise<ImagesResponse> {
  const signal = AbortSignal.timeout(timeoutMinutes * 60_000);
  return askForImages(node, (path) => caller.stream({ ...request, path, signal })).catch((error: unknown) => {
    if (!signal.aborted) throw error;
    throw apiError('ServiceUnavailable', `the node did not answer within ${timeoutMinutes} minutes`);
  });
}

export const listImages = (caller: RestCaller, { node }: ListImagesRequest): Promise<ImagesResponse> =>
  askInTime(caller, node, { method: 'GET' });

export const removeImage = (caller: RestCaller, { node, name }: RemoveImageRequest): Promise<ImagesResponse> =>
  askInTime(caller, node, { method: 'DELETE', query: { name } });

/** Passes the archive on as fast as the node takes it; nothing is stored on the way. */
export async function importImages(
  caller: RestCaller,
  call: ControlCall<ImportImagesRequest, ImagesResponse>,
): Promise<void> {
  const { node, name, grants, chunk } = await firstRequest(call);
  async function* chunks(): AsyncIterable<Buffer> {
    yield chunk;
    for await (const message of call.requests) yield message.chunk;
  }
  const upload = Readable.from(chunks(), { objectMode: false });
  const query = { name: name || undefined, grants: grants.join() || undefined };
  const request = { method: 'POST', query, upload, signal: call.signal } as const;
  await call.send(await askForImages(node, (path) => caller.stream({ ...request, path })));
}

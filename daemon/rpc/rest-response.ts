import type { IncomingMessage } from 'node:http';
import { unescape as unescaped } from 'node:querystring';
import { text } from 'node:stream/consumers';
import { ApiError, apiError } from '../apimachinery/api-error.ts';
import type { Status } from '../apimachinery/types/meta-v1.ts';
import { errorMessage } from '../lib/errors.ts';
import { textChunks } from '../transport/http/client.ts';

export interface RestResponse {
  readonly status: number;
  readonly body: IncomingMessage;
}

/** Several times the largest object, which a Status may quote. */
const maxAnswerBytes = 16 << 20;

export const lostMessage = 'the connection to the node was lost';

/** Reads a body that may come from a node or a pod behind the API's proxy, until `isLast` holds or it ends. Throws ApiError. */
export async function boundedText(body: IncomingMessage, isLast?: (chunk: string) => boolean): Promise<string> {
  let answer = '';
  try {
    // Leaving the loop destroys the body.
    for await (const chunk of textChunks(body, maxAnswerBytes)) {
      answer += chunk;
      if (isLast?.(chunk)) break;
    }
  } catch (error) {
    // A broken connection's error has a code; the limit's has none.
    const isLost = (error as NodeJS.ErrnoException).code !== undefined;
    throw apiError('ServiceUnavailable', isLost ? lostMessage : errorMessage(error));
  }
  return answer;
}

/** Below a collection, a segment of these names can lead to a pod's or a node's own answer. */
const foreignPath = /^\/+api\/.*\/(proxy|log)(\/|$)/s;

/** Parses the answer to a request for `path`. Only the API's own lists may be of any size. Throws ApiError. */
export async function jsonOf(
  body: IncomingMessage,
  path: string,
  parse: (text: string) => unknown = JSON.parse,
): Promise<unknown> {
  // The API decodes a path before it splits it, so a name can hide a subresource.
  if (!foreignPath.test(unescaped(path))) return parse(await text(body));
  const answer = await boundedText(body);
  // JSON of tiny elements takes twenty times its size once it is parsed.
  if (answer.length > maxAnswerBytes / 4) throw apiError('ServiceUnavailable', 'the answer is too large: use kubectl');
  return parse(answer);
}

export async function failure(response: IncomingMessage): Promise<ApiError> {
  const body = await boundedText(response).catch(errorMessage);
  try {
    const status = JSON.parse(body) as Status;
    if (status.kind === 'Status') return new ApiError(status);
  } catch {
    // Not JSON: some proxies and subresources answer in plain text, which is then the message.
  }
  return apiError('', body.trim() || `HTTP ${response.statusCode}`, undefined, response.statusCode ?? 500);
}

/** Throws ApiError unless the status is 2xx. */
export async function successful(response: IncomingMessage): Promise<RestResponse> {
  const status = response.statusCode ?? 500;
  if (status < 200 || status > 299) throw await failure(response);
  return { status, body: response };
}

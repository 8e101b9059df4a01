import type { IncomingMessage } from 'node:http';
import { ApiError, apiError, isApiError } from '../../apimachinery/api-error.ts';
import type { Status } from '../../apimachinery/types/meta-v1.ts';
import { errorMessage } from '../../lib/errors.ts';
import { textChunks } from '../../transport/http/client.ts';

export interface RestResponse {
  readonly status: number;
  readonly body: IncomingMessage;
}

/** Several times the largest object, which a Status may quote. */
const maxAnswerBytes = 16 << 20;

export const lostMessage = 'the connection to the node was lost';

/** Reads a body that may come from a node or a pod behind the API's proxy, until `isLast` holds or it ends. Throws ApiError. */
export async function boundedText(body: IncomingMessage, isLast?: (chunk: string) => boolean): Promise<string> {
  let text = '';
  try {
    // Leaving the loop destroys the body.
    for await (const chunk of textChunks(body, maxAnswerBytes)) {
      text += chunk;
      if (isLast?.(chunk)) break;
    }
  } catch (error) {
    // A broken connection's error has a code; the limit's has none.
    const isLost = (error as NodeJS.ErrnoException).code !== undefined;
    throw apiError('ServiceUnavailable', isLost ? lostMessage : errorMessage(error));
  }
  return text;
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

/** Whether a kubelet behind the API's proxy lacks the path. The API's own 404, as for a missing Node, has a reason. */
export const isUnknownPath = (error: unknown): boolean => isApiError(error, '') && error.code === 404;

/** Throws ApiError unless the status is 2xx. */
export async function successful(response: IncomingMessage): Promise<RestResponse> {
  const status = response.statusCode ?? 500;
  if (status < 200 || status > 299) throw await failure(response);
  return { status, body: response };
}

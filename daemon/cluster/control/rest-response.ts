import type { IncomingMessage } from 'node:http';
import { text } from 'node:stream/consumers';
import { ApiError, apiError, isApiError } from '../../apimachinery/api-error.ts';
import type { Status } from '../../apimachinery/types/meta-v1.ts';

export interface RestResponse {
  readonly status: number;
  readonly body: IncomingMessage;
}

export async function failure(response: IncomingMessage): Promise<ApiError> {
  const body = await text(response);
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

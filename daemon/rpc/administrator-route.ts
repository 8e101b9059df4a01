// The kubelet's end of `callNode`: a POST that only the administrator may send. The right to `nodes/proxy` is not enough.
import type { IncomingMessage, ServerResponse } from 'node:http';
import { apiError, isApiError } from '../apimachinery/api-error.ts';
import { type Identity, isClusterAdministrator } from '../apimachinery/identity.ts';

export type AdministratorRoute = (
  request: IncomingMessage,
  response: ServerResponse,
  caller: Identity,
) => Promise<void>;

/** A node's report for a support bundle is the largest. */
export const maxMessageBytes = 24 << 20;

export async function bodyOf(message: IncomingMessage, maxBytes = maxMessageBytes): Promise<Buffer> {
  const chunks: Buffer[] = [];
  let bytes = 0;
  for await (const chunk of message as AsyncIterable<Buffer>) {
    bytes += chunk.length;
    if (bytes > maxBytes) throw apiError('BadRequest', `the message is larger than ${maxBytes} bytes`);
    chunks.push(chunk);
  }
  return Buffer.concat(chunks);
}

/** `command`: the one of balsactl that the route serves. */
export const administratorRoute =
  (command: string, answer: (body: Buffer) => Promise<Uint8Array>): AdministratorRoute =>
  async (request, response, caller) => {
    try {
      if (!isClusterAdministrator(caller)) throw apiError('Forbidden', `only balsactl ${command} may use this path`);
      const reply = await answer(await bodyOf(request));
      response.writeHead(200, { 'Content-Type': 'application/x-protobuf' }).end(reply);
    } catch (error) {
      if (!isApiError(error)) throw error;
      response.writeHead(error.code, { 'Content-Type': 'text/plain; charset=utf-8' }).end(error.message);
    }
  };

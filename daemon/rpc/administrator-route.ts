// Both ends of a POST to an agent's kubelet port that only the administrator may send. The bodies are messages of the control API.
import type { IncomingMessage, ServerResponse } from 'node:http';
import { BinaryReader } from '@bufbuild/protobuf/wire';
import { apiError, isApiError } from '../apimachinery/api-error.ts';
import { type Identity, isClusterAdministrator } from '../apimachinery/identity.ts';
import { errorMessage } from '../lib/errors.ts';
import { type HttpRequest, sendRequest } from '../transport/http/client.ts';
import { DialingAgent } from '../transport/http/dialer.ts';
import type { PeerAccess } from './peer-control.ts';

export type KubeletTarget = Pick<HttpRequest, 'host' | 'port' | 'dialer'>;
export type AdministratorRoute = (
  request: IncomingMessage,
  response: ServerResponse,
  caller: Identity,
) => Promise<void>;

/** A node's report for a support bundle is the largest. */
export const maxPeerMessageBytes = 24 << 20;

async function bodyOf(message: IncomingMessage): Promise<Buffer> {
  const chunks: Buffer[] = [];
  let bytes = 0;
  for await (const chunk of message as AsyncIterable<Buffer>) {
    bytes += chunk.length;
    if (bytes > maxPeerMessageBytes)
      throw apiError('BadRequest', `the message is larger than ${maxPeerMessageBytes} bytes`);
    chunks.push(chunk);
  }
  return Buffer.concat(chunks);
}

/** An empty entry of a list takes two bytes on the wire, and a whole object once it is decoded. */
const maxReplyFields = 10_000;

function refuseManyFields(reply: Buffer): void {
  const reader = new BinaryReader(reply);
  for (let fields = 1; reader.pos < reader.len; fields++) {
    if (fields > maxReplyFields)
      throw apiError('BadRequest', `the node's reply is refused, because it has more than ${maxReplyFields} entries`);
    const [field, wireType] = reader.tag();
    reader.skip(wireType, field);
  }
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

/** Returns the reply, or undefined if the agent's release lacks the route. `tls` has the administrator's certificate. */
export async function postToAgent(
  request: KubeletTarget & Pick<HttpRequest, 'path' | 'body' | 'timeoutMs' | 'timeoutMessage'>,
  tls: PeerAccess['tls'],
): Promise<Buffer | undefined> {
  const agent = new DialingAgent({ ca: tls.ca, cert: tls.cert, key: tls.key });
  try {
    const response = await sendRequest({ ...request, method: 'POST', agent });
    const body = await bodyOf(response);
    if (response.statusCode === 404) return undefined;
    if (response.statusCode !== 200) throw apiError('BadRequest', body.toString('utf8', 0, 1000));
    refuseManyFields(body);
    return body;
  } catch (error) {
    throw isApiError(error) ? error : apiError('ServiceUnavailable', `it does not answer: ${errorMessage(error)}`);
  } finally {
    agent.destroy();
  }
}

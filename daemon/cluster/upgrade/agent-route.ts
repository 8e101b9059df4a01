// Both ends of `POST /upgrade` on an agent's kubelet port. The bodies are the messages of the control API.
import type { IncomingMessage, ServerResponse } from 'node:http';
import { NodeRelease, UpgradeStep } from '../../../proto/generated/balsa/control/v1/upgrades.ts';
import { apiError, isApiError } from '../../apimachinery/api-error.ts';
import { type Identity, isClusterAdministrator } from '../../apimachinery/identity.ts';
import { errorMessage } from '../../lib/errors.ts';
import { type HttpRequest, sendRequest } from '../../transport/http/client.ts';
import { DialingAgent } from '../../transport/http/dialer.ts';
import type { PeerAccess } from '../control/peer-control.ts';
import { type NodeUpgrader, stepTimeoutMs } from './node-upgrader.ts';

export type KubeletTarget = Pick<HttpRequest, 'host' | 'port' | 'dialer'>;

/** As gRPC's. */
const maxMessageBytes = 4 << 20;

/** Both releases without `balsactl upgrade` have this version. */
export const tooOld = { version: '0.1.0', refusal: 'its release is too old for balsactl upgrade' };

async function bodyOf(message: IncomingMessage): Promise<Buffer> {
  const chunks: Buffer[] = [];
  let bytes = 0;
  for await (const chunk of message as AsyncIterable<Buffer>) {
    bytes += chunk.length;
    if (bytes > maxMessageBytes) throw apiError('BadRequest', `the message is larger than ${maxMessageBytes} bytes`);
    chunks.push(chunk);
  }
  return Buffer.concat(chunks);
}

export const upgradeRoute =
  (upgrader: NodeUpgrader) =>
  async (request: IncomingMessage, response: ServerResponse, caller: Identity): Promise<void> => {
    try {
      if (!isClusterAdministrator(caller)) throw apiError('Forbidden', 'only balsactl upgrade may use this path');
      const reply = await upgrader.take(UpgradeStep.decode(await bodyOf(request)));
      response.writeHead(200, { 'Content-Type': 'application/x-protobuf' }).end(NodeRelease.encode(reply).finish());
    } catch (error) {
      if (!isApiError(error)) throw error;
      response.writeHead(error.code, { 'Content-Type': 'text/plain; charset=utf-8' }).end(error.message);
    }
  };

/** `tls` has the administrator's certificate. */
export async function sendToAgent(
  target: KubeletTarget,
  tls: PeerAccess['tls'],
  step: UpgradeStep,
): Promise<NodeRelease> {
  const agent = new DialingAgent({ ca: tls.ca, cert: tls.cert, key: tls.key });
  try {
    const request = { method: 'POST', path: '/upgrade', body: UpgradeStep.encode(step).finish() };
    const response = await sendRequest({ ...target, ...request, agent, timeoutMs: stepTimeoutMs(step) });
    const body = await bodyOf(response);
    if (response.statusCode === 404) return NodeRelease.create(tooOld);
    if (response.statusCode !== 200) throw apiError('BadRequest', body.toString('utf8', 0, 1000));
    return NodeRelease.decode(body);
  } catch (error) {
    throw isApiError(error) ? error : apiError('ServiceUnavailable', `it does not answer: ${errorMessage(error)}`);
  } finally {
    agent.destroy();
  }
}

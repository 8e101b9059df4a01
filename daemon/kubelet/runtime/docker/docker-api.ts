// The few calls of Docker's Engine API that CRI has no counterpart for.
import { once } from 'node:events';
import type { ClientRequest, IncomingMessage } from 'node:http';
import { connect } from 'node:net';
import { text } from 'node:stream/consumers';
import { own } from '../../../lib/own-keys.ts';
import { openRequest } from '../../../transport/http/client.ts';
import type { HostProblem } from '../../node/host-checks.ts';

const timeoutMs = 5000;

/** The paths have no version, so that Docker answers in its own. */
export const openDockerRequest = (socket: string, method: string, path: string, signal: AbortSignal): ClientRequest =>
  openRequest('http', { createConnection: () => connect(socket), host: 'docker', method, path, signal });

/** Resolves to the body of the response. Rejects with Docker's message if that is an error. */
export async function dockerResponse(request: ClientRequest): Promise<string> {
  const [response] = (await once(request, 'response')) as [IncomingMessage];
  const body = await text(response);
  if (response.statusCode === 200) return body;
  const isJson = response.headers['content-type'] === 'application/json';
  throw new Error(`Docker answers ${response.statusCode}: ${isJson ? JSON.parse(body).message : body.trim()}`);
}

export const callDocker = (socket: string, method: string, path: string): Promise<string> =>
  dockerResponse(openDockerRequest(socket, method, path, AbortSignal.timeout(timeoutMs)).end());

const startDocker = 'start Docker: systemctl start docker';
const nameSocket = "name Docker's socket with --container-runtime-endpoint";

/** By the code of the error. */
const refusals: Readonly<Record<string, HostProblem>> = {
  ENOENT: { found: 'does not exist', advice: `install and ${startDocker}; or ${nameSocket}` },
  ECONNREFUSED: { found: 'refuses connections', advice: startDocker },
  EACCES: { found: 'is closed to this user', advice: 'run this as root' },
  HPE_INVALID_CONSTANT: { found: "is not Docker's socket", advice: `leave out --docker, or ${nameSocket}` },
};

/** Returns why Docker is not there. A Docker that is only slow has no problem. */
export async function dockerProblem(socket: string): Promise<HostProblem | undefined> {
  try {
    await callDocker(socket, 'GET', '/_ping');
    return undefined;
  } catch (error) {
    const refusal = own(refusals, (error as NodeJS.ErrnoException).code ?? '');
    return refusal && { ...refusal, found: `${socket} ${refusal.found}` };
  }
}

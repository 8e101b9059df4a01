// Says why a node's first contact with its cluster failed.
import { type Config, kebab } from '../../config/options.ts';
import { errorMessage } from '../../lib/errors.ts';
import { hostPort } from '../../lib/host-port.ts';
import { serverNameFor } from '../../lib/tls-server-names.ts';
import { type FaultKind, faultRemedies, findConnectionFault } from '../../transport/connection-fault.ts';
import { controlServerName } from '../../transport/grpc/channel-options.ts';
import { parseJoinAddress } from './join-address.ts';
import { JoinError } from './join-call.ts';

/** The join itself has had its full timeout. */
const probeTimeoutMs = 5000;

const remedies: Readonly<Record<FaultKind, string>> = {
  ...faultRemedies,
  'not-tls':
    'correct the address or the port. A load balancer must pass TLS through, to a server that has started and has a quorum',
  'other-name': "give the address and the port of a Balsa server's API",
  refused: 'balsad is stopped or still starting there, that host is an agent, or its API has another port',
};

/** Returns the server's words if it has answered, and otherwise the cause that a probe finds, with the way out. */
export async function explainJoinFailure({ join }: Config, error: unknown): Promise<string> {
  if (!(error instanceof JoinError && error.isUnavailable)) return errorMessage(error);
  const { host, port } = parseJoinAddress(join);
  const target = { host, port, name: controlServerName, servername: serverNameFor('join') };
  const fault = await findConnectionFault(target, probeTimeoutMs);
  if (fault === undefined) return error.message;
  const cause = fault.kind === 'other-name' ? 'that port takes no joins' : fault.cause;
  return `${hostPort(host, port)} cannot be reached: ${cause}; ${remedies[fault.kind]}`;
}

/** A line that says where the address and the token were set, unless on the command line. */
export function sourcesNote({ sources = {} }: Config): string {
  const elsewhere = ['join', 'token', 'tokenFile', 'serverTokenFile']
    .map((name) => ({ flag: `--${kebab(name)}`, source: sources[name] }))
    .filter(({ flag, source = flag }) => source !== flag)
    .map(({ flag, source }) => `${flag} is from ${source}`);
  return elsewhere.length === 0 ? '' : `\nnote: ${elsewhere.join('; ')}`;
}

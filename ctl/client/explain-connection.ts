// Says why the control API cannot be used: the cause, where the address and the credential come from, and the way out.

import { hostPort } from '../../daemon/lib/host-port.ts';
import { serverNameFor } from '../../daemon/lib/tls-server-names.ts';
import {
  type ConnectionFault,
  type FaultKind,
  faultRemedies,
  findConnectionFault,
  quoted,
} from '../../daemon/transport/connection-fault.ts';
import type { Channel } from '../../daemon/transport/grpc/channel.ts';
import { controlServerName } from '../../daemon/transport/grpc/channel-options.ts';
import { serviceClient } from '../../daemon/transport/grpc/service-client.ts';
import { type HttpProxy, originOf } from '../../daemon/transport/http/proxy-environment.ts';
import { ControlService } from '../../proto/generated/balsa/control/v1/control.ts';
import type { Address } from './addresses.ts';
import { expiryOfToken } from './credentials/credential.ts';
import type { UserCredentials } from './credentials/user-credentials.ts';
import { describeKubeconfig, type FoundKubeconfig } from './find-kubeconfig.ts';
import { pemProblem } from './kubeconfig-problems.ts';
import { proxyOfKubeconfig } from './proxy-route.ts';
import { serverTime } from './server-clock.ts';
import { isThisHost, localBalsadPid } from './this-host.ts';

/** The addresses and credentials with which a client tried to reach the control API. */
export interface Attempt {
  readonly addresses: readonly Address[];
  readonly isServerFlag: boolean;
  readonly proxy: HttpProxy | undefined;
  readonly kubeconfig: FoundKubeconfig;
  readonly user: UserCredentials;
}

interface Explanation {
  readonly cause: string;
  readonly hint: string;
}

const controlApi = { name: controlServerName, servername: serverNameFor('control') };
const kubeletPort = 10250;
/** For the other ports of a host, which only add detail. */
const otherPortTimeoutMs = 2000;
const statusTimeoutMs = 3000;

export const newKubeconfigAdvice =
  "get a new kubeconfig: on a server run sudo balsactl kubeconfig, or copy admin.kubeconfig from the server's data directory";

/** Looks at the host's other ports, to tell a wrong port from an agent and from a stopped server. */
async function hintFromOtherPorts(
  { kubeconfig, proxy }: Attempt,
  { host, port }: Address,
): Promise<string | undefined> {
  const { server, ca } = kubeconfig.context;
  const apiPort = originOf(new URL(server)).port;
  const [ofApi, ofKubelet] = await Promise.all([
    apiPort !== port && findConnectionFault({ host, port: apiPort, proxy, ca, ...controlApi }, otherPortTimeoutMs),
    findConnectionFault({ host, port: kubeletPort, proxy, ca, name: host }, otherPortTimeoutMs),
  ]);
  if (ofApi === undefined) return `this cluster answers on port ${apiPort}: use --server ${hostPort(host, apiPort)}`;
  if (ofKubelet === undefined || ofKubelet.kind === 'other-name')
    return 'that host runs a kubelet, but no API answers there. If it is an agent, name a server with --server <host>, or run balsactl on one';
  return undefined;
}

function explainClosedPort({ host }: Address, cause: string): Explanation {
  if (!isThisHost(host))
    return {
      cause,
      hint: 'balsad is stopped or still starting there (systemctl status balsad), or that is not the address of a server',
    };
  const pid = localBalsadPid();
  if (pid === undefined)
    return {
      cause: `${cause}: balsad is not running on this host`,
      hint: 'start it with sudo systemctl start balsad; journalctl -u balsad says why it stopped',
    };
  return {
    cause: `${cause}, though balsad runs on this host (process ${pid})`,
    hint: 'it is still starting (systemctl status balsad says what it waits for), is an agent, or has another --api-port or --bind-address',
  };
}

/** The connection faults that a wrong port number can also cause. */
const wrongPortKinds: readonly FaultKind[] = ['refused', 'dropped', 'frozen', 'not-tls', 'other-ca', 'other-name'];

async function explainFault(attempt: Attempt, address: Address, fault: ConnectionFault): Promise<Explanation> {
  const { kind, certificate } = fault;
  if (kind === 'client-refused')
    return {
      cause: fault.cause,
      hint: `if the clocks are right, ${attempt.user.source.refusalHint ?? newKubeconfigAdvice}`,
    };
  if (kind === 'proxy' && proxyOfKubeconfig(attempt.kubeconfig) !== undefined)
    return { cause: fault.cause.replaceAll('HTTPS_PROXY', 'proxy-url'), hint: "correct the kubeconfig's proxy-url" };
  if (kind === 'other-ca' && certificate?.checkHost(controlServerName) !== undefined)
    return {
      cause: "wrong CA: a Balsa server answers, but its certificate is not signed by the kubeconfig's CA",
      hint: `the kubeconfig is of another cluster, of an earlier one at this address, or from before a CA rotation. If the address is right, ${newKubeconfigAdvice}`,
    };
  const isOtherProgram = kind === 'other-ca' || kind === 'other-name';
  const cause = isOtherProgram
    ? `that port is not Balsa's control API: its certificate is for ${quoted(certificate?.subject)}, of ${kind === 'other-ca' ? 'an unknown' : "the kubeconfig's"} CA`
    : fault.cause;
  const hint = wrongPortKinds.includes(kind) ? await hintFromOtherPorts(attempt, address) : undefined;
  if (hint !== undefined) return { cause, hint };
  if (kind === 'refused') return explainClosedPort(address, cause);
  return { cause, hint: faultRemedies[isOtherProgram ? 'not-tls' : kind] };
}

function report(attempt: Attempt, causes: readonly string[], hint: string): string {
  const kubeconfig = describeKubeconfig(attempt.kubeconfig);
  const source = attempt.isServerFlag
    ? `the address is from --server, the CA and the credential from ${kubeconfig}`
    : `the address, the CA and the credential are from ${kubeconfig}`;
  const why = proxyOfKubeconfig(attempt.kubeconfig) ? 'proxy-url says' : 'NO_PROXY does not name the host';
  const proxy =
    attempt.proxy &&
    `the connection goes through the proxy ${hostPort(attempt.proxy.host, attempt.proxy.port)}, as ${why}`;
  return [...causes, ...[source, proxy ?? []].flat().map((note) => `note: ${note}`), `hint: ${hint}`].join('\n');
}

const shown = ({ host, port }: Address): string => hostPort(host, port);

/** Returns the report for a client that has no connection, or undefined if one of its servers can be used now. */
export async function explainNoConnection(attempt: Attempt): Promise<string | undefined> {
  const { addresses, proxy, user, kubeconfig } = attempt;
  const client = user.certificate();
  const damage = pemProblem(kubeconfig.context);
  if (damage !== undefined) return report(attempt, [`the kubeconfig is damaged: ${damage}`], newKubeconfigAdvice);
  const kinds = Object.keys(faultRemedies);
  const probes = addresses.map(async (address) => {
    const target = { ...address, proxy, client, ca: kubeconfig.context.ca, ...controlApi };
    const fault = await findConnectionFault(target);
    return fault && { address, fault, step: kinds.indexOf(fault.kind) };
  });
  const found = (await Promise.all(probes)).filter((each) => each !== undefined);
  if (found.length < addresses.length) return undefined;
  // The server that answered furthest tells the most.
  const telling = found.sort((a, b) => b.step - a.step);
  const explained = await Promise.all(
    telling.map(async ({ address, fault }) => ({ address, ...(await explainFault(attempt, address, fault)) })),
  );
  const causes = explained.map(({ address, cause }) => `cannot connect to ${shown(address)}: ${cause}`);
  return report(attempt, causes, explained[0]!.hint);
}

export const explainLostConnection = (attempt: Attempt): string =>
  report(
    attempt,
    [`the connection to ${attempt.addresses.map(shown).join(' or ')} failed, but a server answers now`],
    'a server has restarted, or the network was interrupted: try again',
  );

/** For a token, or a certificate that passed TLS and is refused all the same. `reason` is the server's. */
export function explainRefusal(attempt: Attempt, reason: string): string {
  const {
    recentTokens: [token],
    source,
  } = attempt.user;
  if (token === undefined)
    return report(attempt, [`the server refuses the credential: ${reason}`], source.refusalHint ?? newKubeconfigAdvice);

  const expiry = expiryOfToken(token) ?? Infinity;
  const cause = expiry < serverTime() ? `it expired on ${new Date(expiry).toISOString()}` : reason;
  const hint = source.refusalHint ?? "ask the cluster's administrator for a new kubeconfig";
  return report(attempt, [`the server refuses the token: ${cause}`], hint);
}

/** For a server that answers, but cannot serve the request. Returns undefined unless the store has no leader. */
export async function explainNoQuorum(
  attempt: Attempt,
  channel: Channel,
  details: string,
): Promise<string | undefined> {
  const reply = await serviceClient(ControlService, channel).status(
    { withoutWorkloads: true },
    { timeoutMs: statusTimeoutMs },
  );
  if (reply.store?.leaderId !== 0n || reply.store.isExternal) return undefined;
  const servers = reply.members.map(({ name }) => name).join(', ');
  return report(
    attempt,
    [`the server answers, but has no quorum, which takes a majority of ${servers} (${details})`],
    'start the other servers; balsactl status shows which do not answer',
  );
}

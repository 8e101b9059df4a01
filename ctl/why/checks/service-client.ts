/** Tries a Service as a client would: resolve, connect, request. */

import type { Pod, Service, ServicePort } from '../../../daemon/apimachinery/types/core-v1.ts';
import { networkpolicies } from '../../../daemon/apimachinery/types/resources.ts';
import { hostPort } from '../../../daemon/lib/host-port.ts';
import { connectFrom } from '../active/connect-from.ts';
import { type Reply, requestPod } from '../active/request.ts';
import { type Cause, rated, type Step } from '../explanation.ts';
import type { Facts } from '../facts.ts';
import { messagePatterns } from '../message-patterns.ts';
import { findingsOf, type Walk } from '../walk.ts';
import { commandFor, shortName } from '../words.ts';
import { checkPodPolicies, dnsPolicyAdvice } from './network-policy.ts';
import { isKnownReady } from './pod-node.ts';
import { changeTemplate } from './pod-owner.ts';
import { targetPortIn } from './target-port.ts';

export interface Endpoint {
  readonly service: Service;
  readonly port: ServicePort;
  readonly pod: Pod;
}

const dnsNameOf = ({ metadata }: Service): string => `${metadata.name}.${metadata.namespace}.svc`;

export function requestEndpoint({ service, port, pod }: Endpoint, scheme: string, facts: Facts): Reply | undefined {
  const target = targetPortIn(pod, port);
  if (target === undefined) return undefined;
  const url = new URL(`${scheme}://${dnsNameOf(service)}:${port.port}`);
  return facts.attempt({
    what: `GET ${url} at ${shortName(pod)}`,
    run: (client) => requestPod(client, pod, target, url),
    outcome: ({ status }) => status,
  });
}

/** Only a port that says that it speaks HTTP, or that is probed over HTTP, gets a request. */
function schemeOf({ port, pod }: Endpoint): string | undefined {
  const byNumber = { 80: 'http', 8080: 'http', 443: 'https' }[port.port];
  const probe = pod.spec.containers
    .flatMap(({ readinessProbe, livenessProbe }) => [readinessProbe?.httpGet, livenessProbe?.httpGet])
    .find((get) => get && targetPortIn(pod, { ...port, targetPort: get.port }) === targetPortIn(pod, port));
  const byProbe = probe && port.appProtocol === undefined ? (probe.scheme ?? 'HTTP').toLowerCase() : undefined;
  return /^(https?)(-|$)/.exec(port.appProtocol ?? port.name ?? byNumber ?? '')?.[1] ?? byProbe;
}

/** Next steps by HTTP status. */
const statusAdvice: Readonly<Record<number, string>> = {
  400: 'check that the program accepts this host name and scheme; ',
  401: 'that is expected if it needs a login, because the request had none; otherwise ',
  403: 'unless it is meant to refuse this client, check its allowed hosts and addresses, and that it can read its files; ',
  404: 'unless it serves only other paths, check that its files are where it looks for them; ',
};

export const requestAdvice = (status = 0): string =>
  `${statusAdvice[status] ?? ''}look in the pod's log for the request, whose User-Agent is balsactl-why`;

function answers(endpoint: Endpoint, facts: Facts): Cause | undefined {
  const { port, pod } = endpoint;
  const scheme = schemeOf(endpoint);
  const reply = scheme === undefined ? undefined : requestEndpoint(endpoint, scheme, facts);
  if (reply === undefined || (reply.status ?? 500) < 400) return undefined;
  return {
    ...rated('RequestFailed'),
    summary: `GET / over ${scheme} on port ${port.port} ${reply.status ? `answers ${reply.status}` : `fails: ${reply.failure}`}`,
    next: `${reply.status || reply.certificate ? '' : `if the program does not speak ${scheme}, set the port's appProtocol; otherwise `}${requestAdvice(reply.status)}`,
    command: commandFor(pod, 'balsactl logs', pod.metadata.name),
  };
}

export const usesClusterDns = ({ spec }: Pod): boolean =>
  spec.dnsPolicy === 'ClusterFirstWithHostNet' || (spec.dnsPolicy === 'ClusterFirst' && !spec.hostNetwork);

const policiesBeside = ({ metadata: { namespace } }: Pod, facts: Facts) =>
  facts.list(networkpolicies, { namespace, quiet: true });

const doctorStep = (suspect: string, { spec }: Pod): Step => ({
  next: `check ${suspect} and the firewall; on node ${spec.nodeName}, run`,
  command: 'balsactl doctor',
});

function dnsStep(from: Pod, walk: Walk): Step {
  const dnsPolicy = from.spec.hostNetwork ? 'ClusterFirstWithHostNet' : 'ClusterFirst';
  if (!usesClusterDns(from))
    return changeTemplate(from, walk, `it does not ask the cluster's DNS: set its dnsPolicy to ${dnsPolicy}`, {
      dnsPolicy,
    });

  const step = doctorStep('the DNS responder', from);
  const advice = dnsPolicyAdvice(from, walk.facts);
  return advice === undefined ? step : { ...step, next: `${advice}. Otherwise, ${step.next}` };
}

/** By name first. If only the address works, the name is to blame. */
function connects(service: Service, { port }: ServicePort, from: Pod, hasPods: boolean, walk: Walk): Cause | undefined {
  const failureAt = (host: string): string | null | undefined =>
    walk.facts.attempt({
      what: `a connection from ${shortName(from)} to ${hostPort(host, port)}`,
      run: (client) => connectFrom(client, from, host, port),
      outcome: (failure) => (failure === null ? 'accepted' : undefined),
    });
  const name = dnsNameOf(service);
  const failure = failureAt(name);
  if (!failure) return undefined;
  const found = { evidence: [failure] } as const;
  const { clusterIP } = service.spec;
  if (clusterIP && !messagePatterns.connectionRefused.test(failure) && failureAt(clusterIP) === null)
    return {
      ...found,
      ...rated(walk.client ? 'NameNotResolved/forClient' : 'NameNotResolved'),
      summary: `${shortName(from)} cannot resolve ${name}`,
      ...dnsStep(from, walk),
    };
  const summary = `${shortName(from)} cannot connect to ${name}:${port}`;
  const failed = {
    ...found,
    ...rated(walk.client ? 'ConnectionFailed/forClient' : 'ConnectionFailed'),
    summary,
  } as const;
  if (hasPods) return { ...failed, ...doctorStep('the service proxy', from) };
  const policies = findingsOf(checkPodPolicies(from, { ...walk, client: undefined })).flatMap(
    ({ evidence = [] }) => evidence,
  );
  const next =
    "start the server behind it, or correct its address and port; the client's egress policies must allow both";
  return { ...failed, evidence: [failure, ...policies.map((rule) => `NetworkPolicy ${rule}`)], next };
}

/** Without `--from`, one of the Service's own pods is the client, unless policies or its DNS settings make it unlike one. */
export function checkAsClient(service: Service, pods: readonly Pod[], walk: Walk): Cause[] {
  const { facts, client } = walk;
  const ports = service.spec.ports?.filter(({ protocol = 'TCP' }) => protocol === 'TCP') ?? [];
  const isHeadless = service.spec.clusterIP === 'None';
  if (isHeadless || ports.length === 0) {
    const reason = isHeadless ? 'it is headless' : 'it has no TCP port';
    facts.skip({ what: `connections to ${shortName(service)}`, reason, forbidden: false }, false);
    return [];
  }
  const pod = pods.find((one) => isKnownReady(one, facts));
  const from = client ?? (pod && usesClusterDns(pod) && policiesBeside(pod, facts)?.length === 0 ? pod : undefined);
  if (from === undefined)
    facts.skip({ what: 'connections from a pod', reason: 'name a client with --from', forbidden: false }, false);
  return ports.flatMap(
    (port) =>
      (from && connects(service, port, from, pod !== undefined, walk)) ??
      (pod && answers({ service, port, pod }, facts)) ??
      [],
  );
}

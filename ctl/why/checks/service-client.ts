/** What a client of a Service does: resolve, connect, request. */
import { isPodReady } from '../../../daemon/apimachinery/conditions.ts';
import type { Pod, Service, ServicePort } from '../../../daemon/apimachinery/types/core-v1.ts';
import { networkpolicies } from '../../../daemon/apimachinery/types/resources.ts';
import { hostPort } from '../../../daemon/lib/host-port.ts';
import { connectFrom } from '../active/connect-from.ts';
import { type Reply, requestPod } from '../active/request.ts';
import { type Finding, type Step, warning } from '../explanation.ts';
import type { Facts } from '../facts.ts';
import type { Walk } from '../walk.ts';
import { commandFor, shortName } from '../words.ts';
import { changeTemplate } from './pod-owner.ts';
import { targetPortIn } from './target-port.ts';

/** The text of the program that connected from within the pod. */
const refusedText = /refused/i;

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

function answers(endpoint: Endpoint, facts: Facts): Finding | undefined {
  const { port, pod } = endpoint;
  const scheme = schemeOf(endpoint);
  const reply = scheme === undefined ? undefined : requestEndpoint(endpoint, scheme, facts);
  if (reply === undefined || (reply.status ?? 500) < 500 || reply.code?.includes('CERTIFICATE')) return undefined;
  return {
    ...warning,
    id: 'RequestFailed',
    summary: `GET / over ${scheme} on port ${port.port} ${reply.status ? `answers ${reply.status}` : `fails: ${reply.failure}`}`,
    next: `${reply.status ? '' : `if the program does not speak ${scheme}, set the port's appProtocol; otherwise `}find the request, whose User-Agent is balsactl-why, in the log`,
    command: commandFor(pod, 'balsactl logs', pod.metadata.name),
  };
}

export const usesClusterDns = ({ spec }: Pod): boolean =>
  spec.dnsPolicy === 'ClusterFirstWithHostNet' || (spec.dnsPolicy === 'ClusterFirst' && !spec.hostNetwork);

const policiesBeside = ({ metadata: { namespace } }: Pod, facts: Facts) =>
  facts.list(networkpolicies, { namespace, quiet: true });

function dnsStep(from: Pod, walk: Walk): Step {
  const dnsPolicy = from.spec.hostNetwork ? 'ClusterFirstWithHostNet' : 'ClusterFirst';
  if (!usesClusterDns(from))
    return changeTemplate(from, walk, `it does not ask the cluster's DNS: set its dnsPolicy to ${dnsPolicy}`, {
      dnsPolicy,
    });
  return {
    next: `check the DNS responder and the firewall; on node ${from.spec.nodeName}, run`,
    command: 'balsactl doctor',
  };
}

const connectionStep = (from: Pod, hasPods: boolean): Step =>
  hasPods
    ? {
        next: `check the service proxy and the firewall; on node ${from.spec.nodeName}, run`,
        command: 'balsactl doctor',
      }
    : {
        next: 'start the server that it leads to, or correct its address and port; an egress policy of the client must allow both',
      };

/** By name first. If only the address works, the name is to blame. */
function connects(
  service: Service,
  { port }: ServicePort,
  from: Pod,
  hasPods: boolean,
  walk: Walk,
): Finding | undefined {
  const failureAt = (host: string): string | null | undefined =>
    walk.facts.attempt({
      what: `a connection from ${shortName(from)} to ${hostPort(host, port)}`,
      run: (client) => connectFrom(client, from, host, port),
      outcome: (failure) => (failure === null ? 'accepted' : undefined),
    });
  const name = dnsNameOf(service);
  const failure = failureAt(name);
  if (!failure) return undefined;
  const found = { ...(walk.client ? ({ severity: 'fault' } as const) : warning), evidence: [failure] };
  const { clusterIP } = service.spec;
  if (clusterIP && !refusedText.test(failure) && failureAt(clusterIP) === null)
    return {
      ...found,
      id: 'NameNotResolved',
      summary: `${shortName(from)} cannot resolve ${name}`,
      ...dnsStep(from, walk),
    };
  const summary = `${shortName(from)} cannot connect to ${name}:${port}`;
  return { ...found, id: 'ConnectionFailed', summary, ...connectionStep(from, hasPods) };
}

/** Without `--from`, one of the Service's own pods is the client, unless policies or its DNS settings make it unlike one. */
export function checkAsClient(service: Service, pods: readonly Pod[], walk: Walk): Finding[] {
  const { facts, client } = walk;
  const ports = service.spec.ports?.filter(({ protocol = 'TCP' }) => protocol === 'TCP') ?? [];
  const isHeadless = service.spec.clusterIP === 'None';
  if (isHeadless || ports.length === 0) {
    facts.skip(
      {
        what: `connections to ${shortName(service)}`,
        reason: isHeadless ? 'it is headless' : 'it has no TCP port',
        forbidden: false,
      },
      false,
    );
    return [];
  }
  const pod = pods.find(isPodReady);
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

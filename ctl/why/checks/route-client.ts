/** Tries an Ingress or an HTTPRoute as a client would: resolve, connect, verify, request. */
import type { KubernetesObject } from '../../../daemon/apimachinery/resource.ts';
import { nodes } from '../../../daemon/apimachinery/types/resources.ts';
import { type ServingNode, servingNodes } from '../../../daemon/haproxy/serving-nodes.ts';
import { hostPort } from '../../../daemon/lib/host-port.ts';
import { type Reply, requestAt } from '../active/request.ts';
import { type Cause, rated } from '../explanation.ts';
import type { Facts } from '../facts.ts';
import { annotateCommand } from '../remedies.ts';
import { commandFor, shortName } from '../words.ts';
import { certificateFlaw } from './certificate.ts';
import { checkHostName } from './host-name.ts';
import { type Backend, backendEndpoint, hasNoPods } from './service.ts';
import { requestAdvice, requestEndpoint } from './service-client.ts';

export interface Visit {
  /** Where the proxy serves the route. The first gets the request, whatever the host resolves to. */
  readonly addresses: readonly string[];
  readonly port: number;
  readonly tls: boolean;
  readonly host?: string | undefined;
  readonly path: string;
  readonly backend?: Backend | undefined;
}

interface Answered {
  readonly route: KubernetesObject;
  readonly visit: Visit;
  readonly url: URL;
  readonly reply: Reply;
  readonly facts: Facts;
}

export function skipRequests(route: KubernetesObject, reason: string, facts: Facts): Cause[] {
  facts.skip({ what: `requests to ${shortName(route)}`, reason, forbidden: false }, false);
  return [];
}

/** A node that reports a proxy for the route, so that no request goes where only a status points. Simulated nodes report none. */
export function proxyFor(
  route: KubernetesObject,
  serves: (node: ServingNode) => unknown,
  facts: Facts,
): ServingNode | undefined {
  const all = facts.list(nodes, { quiet: true });
  const proxy = servingNodes(all ?? []).find(serves);
  const reason = all ? 'no node reports a running proxy' : "the nodes, which name the proxy's ports, cannot be listed";
  if (proxy === undefined) skipRequests(route, reason, facts);
  return proxy;
}

function verifies({ visit: { host }, reply: { certificate, distrust }, facts }: Answered): Cause | undefined {
  if (certificate === undefined || host === undefined) return undefined;
  const evidence = [`issued by ${certificate.issuer.replaceAll('\n', ', ')}`];
  const flaw = certificateFlaw(certificate, [host], facts.now);
  if (flaw !== undefined) {
    const next = `give it a TLS Secret with a current certificate for ${host}; of several for one host, the oldest route's is served`;
    return {
      ...rated('Certificate'),
      summary: `the certificate that is served for ${host} ${flaw}`,
      evidence,
      next,
    };
  }
  if (distrust === undefined) return undefined;
  return {
    ...rated('Certificate/untrusted'),
    summary: `this machine does not trust the certificate of ${host} (${distrust})`,
    evidence,
    next: `${distrust.includes('SELF_SIGNED') ? 'get one from a public CA' : 'append the intermediate certificates to tls.crt'}, or give your own CA to the clients; balsactl reads NODE_EXTRA_CA_CERTS`,
  };
}

function redirectLoop({ url, reply: { status = 0, location } }: Answered): Cause | undefined {
  if (status < 300 || status > 399 || (location !== url.href && location !== url.pathname)) return undefined;
  return {
    ...rated('RequestFailed'),
    summary: `GET ${url} redirects to itself`,
    next: 'the proxy ends TLS, so make the program trust the header X-Forwarded-Proto, or turn its redirect off',
  };
}

function backendWantsTls({ route, visit, url, reply: { status }, facts }: Answered): Cause | undefined {
  const endpoint = (status === 400 || status === 502) && visit.backend && backendEndpoint(visit.backend, facts);
  const annotation = 'nginx.ingress.kubernetes.io/backend-protocol';
  if (
    !endpoint ||
    route.metadata?.annotations?.[annotation] ||
    /(https|wss|grpcs)$/.test(endpoint.port.appProtocol ?? '')
  )
    return undefined;
  if (requestEndpoint(endpoint, 'https', facts)?.certificate === undefined) return undefined;
  const summary = `GET ${url} answers ${status}, and ${shortName(endpoint.pod)} expects TLS`;
  if (route.kind !== 'Ingress')
    return {
      ...rated('RequestFailed'),
      summary,
      next: `give ${shortName(endpoint.service)} a BackendTLSPolicy`,
    };
  const command = annotateCommand(route, annotation, 'HTTPS');
  return { ...rated('RequestFailed/inBackend'), summary, next: 'make the proxy speak TLS to it', command };
}

function notFound({ route, visit: { path, backend }, url, reply, facts }: Answered): Cause | undefined {
  if (reply.status !== 404) return undefined;
  const endpoint = path !== '/' && backend ? backendEndpoint(backend, facts) : undefined;
  const servesRoot = ((endpoint && requestEndpoint(endpoint, 'http', facts)?.status) ?? 404) < 400;
  const strip =
    route.kind === 'Ingress'
      ? `set the path to ${path.replace(/\/$/, '')}(/|$)(.*), pathType to ImplementationSpecific, and the annotation nginx.ingress.kubernetes.io/rewrite-target to /$2`
      : 'add a URLRewrite filter with replacePrefixMatch: /';
  return {
    ...rated('RequestFailed'),
    summary: `GET ${url} answers 404${servesRoot ? ', though its backend serves /' : ''}`,
    next: servesRoot
      ? `the backend gets the whole path; to strip the prefix, ${strip}`
      : `unless clients ask only for longer paths, make the program serve ${path}, or name another backend`,
  };
}

function failed({ route, visit: { backend, addresses, port }, url, reply, facts }: Answered): Cause | undefined {
  const { status, failure, code } = reply;
  if (status !== undefined && status < 400) return undefined;
  const summary = `GET ${url} ${status ? `answers ${status}` : `fails: ${failure}`}`;
  const found = {
    ...rated(status && status >= 500 ? 'RequestFailed/inBackend' : 'RequestFailed'),
    summary,
  } as const;
  if (code?.endsWith('CERTIFICATE_REQUIRED')) return { ...found, next: 'try it yourself with a client certificate' };
  if (reply.isUnreachable)
    return {
      ...found,
      next: `if this machine should reach ${addresses[0]}, open port ${port} in the firewalls between`,
    };
  const pod = backend && backendEndpoint(backend, facts)?.pod;
  if (status === 503 && !pod)
    return { ...found, next: `give its backend ${backend?.name ?? 'Service'} a ready endpoint` };
  const timeout =
    route.kind === 'Ingress' ? 'the annotation nginx.ingress.kubernetes.io/proxy-read-timeout' : "the rule's timeouts";
  const patience = status === 504 ? `if the backend needs longer to answer, raise ${timeout}; otherwise ` : '';
  const protocol =
    status === 502 ? "if the backend speaks gRPC or HTTP/2, set appProtocol on the Service's port; otherwise " : '';
  const command = pod && commandFor(pod, 'balsactl logs', pod.metadata.name);
  return { ...found, next: patience + protocol + requestAdvice(status), command };
}

function urlOf({ tls, host, addresses, port, path }: Visit): URL {
  const url = new URL(
    `${tls ? 'https' : 'http'}://${hostPort(host?.replace(/^\*/, 'any-name') ?? addresses[0]!, port)}`,
  );
  url.pathname = path;
  return url;
}

export const replyTo = (visit: Visit, facts: Facts): Reply | undefined =>
  facts.attempt({
    what: `GET ${urlOf(visit)} at ${visit.addresses[0]}`,
    run: () => requestAt(visit.addresses[0]!, urlOf(visit)),
    outcome: ({ status, certificate, distrust }) =>
      status && `${status}${certificate && !distrust ? ', with a trusted certificate' : ''}`,
  });

export function checkVisit(route: KubernetesObject, visit: Visit, facts: Facts): Cause[] {
  if (visit.backend && hasNoPods(visit.backend, facts)) return [];
  const reply = replyTo(visit, facts);
  const answered = reply && { route, visit, url: urlOf(visit), reply, facts };
  return [
    checkHostName(visit.host, visit.addresses, facts),
    answered && verifies(answered),
    answered && (redirectLoop(answered) ?? backendWantsTls(answered) ?? notFound(answered) ?? failed(answered)),
  ].flatMap((finding) => finding ?? []);
}

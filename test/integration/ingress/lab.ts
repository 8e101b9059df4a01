/** An API server, the leader's status writers and one node's HAProxy, with upstreams in this process. Needs a private network. */

import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import http from 'node:http';
import http2 from 'node:http2';
import https from 'node:https';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { setTimeout as delay } from 'node:timers/promises';
import type { TLSSocket } from 'node:tls';
import { nginxPrefix } from '../../../daemon/apimachinery/ingress-class.ts';
import * as resources from '../../../daemon/apimachinery/types/resources.ts';
import { createSharedInformers } from '../../../daemon/client/shared-informers.ts';
import { startGateway } from '../../../daemon/gateway/gateway.ts';
import { startGatewayStatus } from '../../../daemon/gateway/gateway-status.ts';
import { stopHaproxy } from '../../../daemon/haproxy/haproxy.ts';
import { Router, type RouterOptions } from '../../../daemon/haproxy/router.ts';
import { startIngress } from '../../../daemon/ingress/ingress.ts';
import { type IngressStatusOptions, startIngressStatus } from '../../../daemon/ingress/ingress-status.ts';
import { createLogger } from '../../../daemon/lib/logger.ts';
import { processesWith } from '../../../daemon/lib/processes.ts';
import { eventually } from '../../../daemon/lib/testing/eventually.ts';
import { startLoadBalancerController } from '../../../daemon/loadbalancer/load-balancer-controller.ts';
import { serviceAccount } from '../../../daemon/node/identities.ts';
import { createCa, issue } from '../../../daemon/transport/tls/certificate.ts';
import { gatewayCrds, resourceOf } from './gateway-crds.ts';

/** All of 10.9.0.0/24 is local. */
export const nodeAddress = '10.9.0.1';
export const upstreamAddress = '10.9.0.2';
export const dnsAddress = '10.9.0.53';

const directoryPrefix = join(tmpdir(), `balsa-routes-${process.pid}-`);

/** Also waits out a reload: the HAProxy that is replaced may still accept a connection. */
export const until = <T>(what: string, check: () => Promise<T | undefined | false> | T | undefined | false) =>
  eventually(
    what,
    async () => {
      const value = await check();
      if (!value || processesWith((words) => words.some((word) => word.startsWith(directoryPrefix))).length <= 1)
        return value;
      // Reading all of /proc is too costly to repeat at once.
      return delay(100, false as const);
    },
    60_000,
    25,
  );

export interface Request extends https.RequestOptions {
  readonly body?: string;
  readonly tls?: boolean;
}

/** `url` is a host and a path. `seen` is what an upstream says that it got. */
export async function ask(url: string, { body, tls, ...options }: Request = {}) {
  const [host = '', path] = url.split(/(?=\/)(.*)/s);
  const request = (tls ? https : http).request({
    host: nodeAddress,
    path: path ?? '/',
    agent: false,
    rejectUnauthorized: false,
    ...options,
    headers: { host, ...options.headers },
  });
  const [response] = (await once(request.end(body), 'response')) as [http.IncomingMessage];
  // HAProxy may answer and close before the body is sent.
  request.on('error', () => {});
  const certificate = tls ? (response.socket as TLSSocket).getPeerCertificate().subject.CN : undefined;
  const answer = await text(response);
  const seen = answer.startsWith('{') ? JSON.parse(answer) : undefined;
  return {
    status: response.statusCode,
    headers: response.headers,
    body: answer,
    certificate,
    seen,
    by: seen?.by ?? response.statusCode,
  };
}

/** The name of the upstream that answers, or else the status code. */
export const by = async (url: string, options?: Request) => (await ask(url, options)).by;

export const backendOf = (name: string, number = 80) => ({ service: { name, port: { number } } });

/** An Ingress's rule with one path. `url` is a host and that path. */
export function ruleOf(url: string, service: string, { pathType = 'Prefix', port = 80 } = {}) {
  const [host, path = '/'] = url.split(/(?=\/)(.*)/);
  return { host, http: { paths: [{ path, pathType, backend: backendOf(service, port) }] } };
}

/** Annotations with their values as text. A name without a prefix is one of ingress-nginx. */
export const nginxAnnotations = (values: Record<string, unknown>) =>
  Object.fromEntries(
    Object.entries(values).map(([name, value]) => [name.includes('/') ? name : nginxPrefix + name, `${value ?? ''}`]),
  );

export type Handler = (request: http.IncomingMessage, response: http.ServerResponse) => unknown;

export const echo =
  (name: string): Handler =>
  async (request, response) => {
    const { method, url, headers, httpVersion: version } = request;
    const body = await text(request).catch(() => undefined);
    if (body === undefined || url?.endsWith('/never')) return;
    response.setHeader('x-upstream', name);
    const at = request.socket.localAddress;
    response.end(JSON.stringify({ by: name, method, url, headers, version, length: body.length, at }));
  };

export async function startLab(t: { teardown(handler: () => Promise<void>): void }) {
  execFileSync('ip', ['address', 'add', `${nodeAddress}/24`, 'dev', 'lo']);
  const directory = mkdtempSync(directoryPrefix);
  // Imported late, so that the process that only enters the private network does not load it.
  const { startTestingServer } = await import('../../../daemon/api/testing/server.ts');
  const server = await startTestingServer();
  const admin = server.api.clientFor({ name: 'admin', groups: ['system:masters'] });
  const logger = createLogger('routes', process.env['BALSA_LOG_LEVEL'] ?? 'error');
  const authority = await createCa('test', new Date());
  const pairFor = (...names: string[]) =>
    issue(authority, { commonName: names[0] ?? '', names, usages: ['server'], days: 1 }, new Date());
  const servers: (http.Server | http2.Http2Server)[] = [];
  let parts: { stop(): Promise<void> }[] = [];
  let nextPort = 9000;

  await admin.create(resources.namespaces, { metadata: { name: 'other', labels: { team: 'other' } } });
  await admin.create(resources.nodes, {
    metadata: { name: 'one', labels: { 'balsa.io/ingress': 'true' }, annotations: { 'balsa.io/haproxy': '' } },
    spec: {},
    status: {
      addresses: [{ type: 'InternalIP', address: nodeAddress }],
      conditions: [{ type: 'Ready', status: 'True' }],
    },
  });

  const lab = {
    admin,
    /** It signs the certificates of the upstreams and of `tlsSecret`. */
    authority,
    directory,
    api: server.api,
    kubeconfig: server.kubeconfig,
    pid: (): string => readFileSync(join(directory, 'ingress/haproxy.pid'), 'utf8'),

    async stop(): Promise<void> {
      for (const part of parts.reverse()) await part.stop();
      parts = [];
    },

    /** As a start of balsad. */
    async start(options: Partial<RouterOptions & IngressStatusOptions & { pool: string[] }> = {}): Promise<Router> {
      await lab.stop();
      const client = server.api.clientFor(serviceAccount('balsa-ingress'));
      const leader = server.api.clientFor(serviceAccount('balsa-ingress-status'));
      const { sources = ['ingress', 'gateway'], pool = [], onlyLabelledNodes } = options;
      const router = new Router({
        client,
        policyClient: server.api.clientFor(serviceAccount('balsa-network')),
        nodeClient: server.api.clientFor({ name: 'system:node:one', groups: ['system:nodes'] }),
        nodeName: 'one',
        dataDir: directory,
        runDir: directory,
        sources,
        metricsPort: 0,
        trustedProxies: [],
        proxyProtocol: false,
        reserved: () => undefined,
        clusterDns: dnsAddress,
        clusterDomain: 'cluster.local',
        logger,
        ...options,
      });
      parts.push(router);
      if (sources.includes('gateway'))
        parts.push(
          startGateway({ client, router, pool, logger }),
          startGatewayStatus({ client: leader, pool, onlyLabelledNodes, logger }),
        );
      if (sources.includes('ingress'))
        parts.push(
          startIngress({ client, router, httpPort: 80, httpsPort: 443, logger }),
          await startIngressStatus({
            client: leader,
            servesNginxClass: false,
            exclusiveHosts: false,
            logger,
            ...options,
          }),
        );
      return router;
    },

    /** A Service with port 80. Returns its server, which listens on every address. */
    async service(
      name: string,
      {
        namespace = 'default',
        appProtocol = '',
        speaks = 'http',
        names = [name],
        handler = echo(name),
        addresses = [upstreamAddress],
      } = {},
    ) {
      const create = {
        http: http.createServer,
        https: https.createServer,
        h2c: http2.createServer,
        h2: http2.createSecureServer,
      }[speaks];
      const upstream = (create as typeof http.createServer)((await pairFor(...names)) as object, handler);
      const port = nextPort++;
      servers.push(upstream.listen(port, '0.0.0.0'));
      await admin.create(resources.services, {
        metadata: { namespace, name },
        spec: { ports: [{ port: 80, ...(appProtocol && { appProtocol }) }] },
      });
      await admin.create(resources.endpointslices, {
        metadata: { namespace, name, labels: { 'kubernetes.io/service-name': name } },
        addressType: 'IPv4',
        ports: [{ port }],
        endpoints: addresses.map((address) => ({ addresses: [address] })),
      });
      return { port, upstream };
    },

    mergePatch: (resource, key, patch: object) => admin.patch(resource, key, patch, { type: 'merge' }),

    /** Of the class `balsa`, unless `spec` names another. */
    ingress: (metadata: object, spec: object) =>
      admin.create(resources.ingresses, {
        metadata: { namespace: 'default', ...metadata },
        spec: { ingressClassName: 'balsa', ...spec },
      }),

    externalName: (name: string, externalName: string, namespace = 'default') =>
      admin.create(resources.services, { metadata: { namespace, name }, spec: { type: 'ExternalName', externalName } }),

    /** A Secret with a certificate and its key is of the type for TLS. */
    secret(name: string, stringData: Record<string, string>, namespace = 'default') {
      const type = 'tls.key' in stringData ? 'kubernetes.io/tls' : 'Opaque';
      return admin.create(resources.secrets, { metadata: { namespace, name }, type, stringData });
    },

    /** The certificate's common name is the first of `names`. */
    async tlsSecret(namespace: string, name: string, ...names: string[]): Promise<void> {
      const { cert, key } = await pairFor(...names);
      await lab.secret(name, { 'tls.crt': cert, 'tls.key': key }, namespace);
    },

    /** Resolves when the API serves every kind of Gateway API. */
    async installGatewayApi(): Promise<void> {
      for (const crd of gatewayCrds) await admin.create(resources.customresourcedefinitions, crd);
      for (const { spec } of gatewayCrds) await until(spec.names.kind, () => admin.list(resourceOf(spec.names.kind)));
    },

    /** Gives out the pool's addresses until the test ends. */
    async allocateFrom(t, pool: string[]) {
      const informers = createSharedInformers(admin, logger);
      const allocator = await startLoadBalancerController({ client: admin, informers, pool, logger });
      t.teardown(() => Promise.all([allocator.stop(), informers.stop()]));
      return informers;
    },

    /** Waits for a Warning event of an object, and returns its message. */
    event: (name: string, reason: string, message = /./): Promise<string> =>
      until(`the event ${reason} of ${name}`, async () => {
        const { items } = await admin.list(resources.events, {
          fieldSelector: `involvedObject.name=${name},type=Warning`,
        });
        return items.find((event) => event.reason === reason && message.test(event.message ?? ''))?.message;
      }),
  };
  t.teardown(async () => {
    await lab.stop();
    await stopHaproxy(directory, directory);
    for (const upstream of servers) upstream.close();
    await server.stop();
    rmSync(directory, { recursive: true });
  });
  return lab;
}

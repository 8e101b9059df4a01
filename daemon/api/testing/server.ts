import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createLogger } from '../../lib/logger.ts';
import { MemoryStore } from '../../store/memory-store.ts';
import type { Store } from '../../store/store.ts';
import { type ApiServer, type ApiServerOptions, startApiServer } from '../api-server.ts';
import { certificate, clientCertificate, newCa, newKey, servingCertificate, type TestingPair } from './certificates.ts';

/** An API server over a store in memory with throwaway certificates, for tests and benches. */
export interface TestingServer {
  readonly api: ApiServer;
  readonly store: Store;
  readonly ca: string;
  /** Client certificate of an administrator (`system:masters`). */
  readonly admin: { readonly cert: string; readonly key: string };
  /** A client certificate for any user. */
  clientCertificate(name: string, groups: readonly string[]): { cert: string; key: string };
  /** A serving certificate for an address. */
  servingCertificate(address: string): { cert: string; key: string };
  /** The serving certificate of a node's kubelet at an address. */
  kubeletCertificate(node: string, address: string): { cert: string; key: string };
  /** Path of a kubeconfig for the administrator. */
  readonly kubeconfig: string;
  stop(): Promise<void>;
}

export async function startTestingServer(
  options: {
    readonly store?: Store;
    readonly logLevel?: string;
    readonly authority?: TestingPair;
    /** What else differs from the defaults below. */
    readonly settings?: Partial<ApiServerOptions>;
  } = {},
): Promise<TestingServer> {
  const directory = mkdtempSync(join(tmpdir(), 'balsa-api-'));
  const { authority = newCa('balsa-test-ca') } = options;
  const serving = servingCertificate(authority, 'IP:127.0.0.1,DNS:localhost');
  const admin = clientCertificate(authority, 'admin', ['system:masters']);
  const ca = authority.cert;
  const store = options.store ?? new MemoryStore();
  const api = await startApiServer({
    store,
    listen: { host: '127.0.0.1', port: 0 },
    advertiseAddress: '192.0.2.1',
    tls: { cert: serving.cert, key: serving.key, clientCa: ca },
    serviceAccount: {
      signingKey: newKey(),
      verificationKeys: [],
      issuer: 'https://kubernetes.default.svc.cluster.local',
    },
    kubeletClient: { ...admin, ca },
    proxyClient: clientCertificate(authority, 'front-proxy-client'),
    serviceCidr: '10.96.0.0/12',
    nodePortRange: { from: 30000, to: 32767 },
    clusterDomain: 'cluster.local',
    ...options.settings,
    logger: createLogger('api', options.logLevel ?? 'error'),
  });
  const base64 = (text: string) => Buffer.from(text).toString('base64');
  const kubeconfig = join(directory, 'kubeconfig');
  writeFileSync(
    kubeconfig,
    JSON.stringify({
      apiVersion: 'v1',
      kind: 'Config',
      clusters: [{ name: 'test', cluster: { server: api.url, 'certificate-authority-data': base64(ca) } }],
      users: [
        {
          name: 'admin',
          user: { 'client-certificate-data': base64(admin.cert), 'client-key-data': base64(admin.key) },
        },
      ],
      contexts: [{ name: 'test', context: { cluster: 'test', user: 'admin' } }],
      'current-context': 'test',
    }),
  );
  return {
    api,
    store,
    ca,
    admin,
    clientCertificate: (name, groups) => clientCertificate(authority, name, groups),
    servingCertificate: (address) => servingCertificate(authority, `IP:${address}`),
    kubeletCertificate: (node, address) =>
      certificate(`/O=system:nodes/CN=system:node:${node}`, [`subjectAltName=IP:${address}`], authority),
    kubeconfig,
    async stop() {
      await api.stop();
      rmSync(directory, { recursive: true });
    },
  };
}

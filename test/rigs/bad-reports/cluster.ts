// A server in this process, and one made-up kubelet. Every connection that the server opens leads to that kubelet.
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { createServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { TestingHttp } from '../../../daemon/api/testing/http.ts';
import type { TestingServer } from '../../../daemon/api/testing/server.ts';
import type { Observe } from '../../../daemon/health/monitor.ts';
import { recordingLogger } from '../../../daemon/lib/testing/recording-logger.ts';
import { leafRows } from '../../../daemon/pki/layout.ts';
import { dialTcp } from '../../../daemon/transport/dial.ts';
import type { Ca } from '../../../sdk/test-cluster/process/certificate.ts';
import { createCluster } from '../../../sdk/test-cluster/process/components.ts';
import { clusterConfig } from '../../../sdk/test-cluster/process/config.ts';
import { issueLeaf } from '../../../sdk/test-cluster/process/pki.ts';

export const agent = { name: 'agent', ip: '198.18.0.1' };

export interface Cluster {
  readonly kubeconfig: string;
  /** The administrator's. */
  readonly http: TestingHttp;
  /** What the agent's kubelet answers, by the start of the path. */
  readonly answers: Map<string, { readonly code: number; readonly body: string }>;
  /** What notifications are made from. */
  readonly observe: Observe;
  readonly log: readonly Record<string, unknown>[];
  stop(): Promise<void>;
}

export async function startCluster(hasControllers: boolean): Promise<Cluster> {
  const directory = mkdtempSync(join(tmpdir(), 'balsa-bad-reports-'));
  const request = {
    ...{ name: 'test', directory, isDetached: false, nodes: [] },
    config: {
      disable: hasControllers ? [] : ['controllers', 'scheduler'],
      disableAdmissionPlugins: ['ServiceAccount'],
    },
  };
  const config = clusterConfig(request);
  const { logger, lines } = recordingLogger();

  const answers: Cluster['answers'] = new Map();
  const kubelet = createServer(({ url = '' }, response) => {
    const [, { code, body } = { code: 404, body: '' }] = [...answers].find(([path]) => url.startsWith(path)) ?? [];
    response.writeHead(code).end(body);
  });
  await once(kubelet.listen(0, '127.0.0.1'), 'listening');
  const { port } = kubelet.address() as AddressInfo;

  const server = createCluster(request, config, logger, (_, signal) => dialTcp({ host: '127.0.0.1', port }, signal));
  await server.start(new AbortController().signal);
  const kubeletLeaf = leafRows.find(({ name }) => name === 'kubelet')!;
  const ca = server.get('certificates').pki.cas.ca as Ca;
  kubelet.setSecureContext(issueLeaf(ca, kubeletLeaf, { ...config, nodeName: agent.name, nodeIp: agent.ip }));

  const { kubeconfigPath, tls } = server.get('kubeconfig');
  const http = new TestingHttp({ api: server.get('api'), ca: tls.ca } as TestingServer, tls);
  return {
    kubeconfig: kubeconfigPath,
    http,
    answers,
    observe: server.get('health'),
    log: lines,
    async stop() {
      await http.close();
      await server.stop();
      kubelet.close().closeAllConnections();
      rmSync(directory, { recursive: true });
    },
  };
}

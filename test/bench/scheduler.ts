/**
 * Pods bound per second on hollow nodes. `plain`, `spread` and `affinity` go through the in-memory API client: what the
 * scheduler itself costs. `api` goes through the API server in the process, over a store in memory.
 *
 *     npm run bench -- scheduler [--cluster-size 1000] [--pods 10000] [--kind plain|spread|affinity|api]
 */
import { parseArgs } from 'node:util';
import { startTestingServer } from '../../daemon/api/testing/server.ts';
import type { Node, Pod } from '../../daemon/apimachinery/types/core-v1.ts';
import {
  namespaces,
  nodes,
  pods,
  replicasets,
  serviceaccounts,
  services,
} from '../../daemon/apimachinery/types/resources.ts';
import { createSharedInformers } from '../../daemon/client/shared-informers.ts';
import { FakeClient } from '../../daemon/client/testing/fake-client.ts';
import { createLogger } from '../../daemon/lib/logger.ts';
import { startScheduler } from '../../daemon/scheduler/scheduler.ts';
import { figure, printHeader, printRow } from './common/markdown.ts';
import { sized } from './common/size.ts';

type Kind = 'plain' | 'spread' | 'affinity';

function hollowNode(i: number): Node {
  const name = `node-${i}`;
  const amounts = { cpu: '32', memory: '64Gi', pods: '110' };
  const labels = { 'kubernetes.io/hostname': name, 'topology.kubernetes.io/zone': `zone-${i % 3}` };
  return { metadata: { name, labels }, spec: {}, status: { allocatable: amounts, capacity: amounts } };
}

function pendingPod(i: number, kind: Kind): Pod {
  const antiAffinity = {
    podAntiAffinity: {
      preferredDuringSchedulingIgnoredDuringExecution: [
        {
          weight: 1,
          podAffinityTerm: { labelSelector: { matchLabels: { app: 'web' } }, topologyKey: 'kubernetes.io/hostname' },
        },
      ],
    },
  };
  const owner = { apiVersion: 'apps/v1', kind: 'ReplicaSet', name: 'web', uid: 'rs', controller: true };
  return {
    metadata: {
      name: `pod-${i}`,
      namespace: 'bench',
      labels: { app: 'web' },
      ...(kind === 'spread' ? { ownerReferences: [owner] } : {}),
    },
    spec: {
      containers: [{ name: 'c', image: 'busybox', resources: { requests: { cpu: '100m', memory: '128Mi' } } }],
      ...(kind === 'affinity' ? { affinity: antiAffinity } : {}),
    },
  };
}

async function measure(nodeCount: number, podCount: number, kind: Kind): Promise<void> {
  const logger = createLogger('bench', 'warn');
  const client = new FakeClient({ freeze: false });
  client.seed(namespaces, { metadata: { name: 'bench' }, spec: {} });
  client.seed(services, { metadata: { name: 'web', namespace: 'bench' }, spec: { selector: { app: 'web' } } });
  client.seed(replicasets, {
    metadata: { name: 'web', namespace: 'bench', uid: 'rs' },
    spec: { selector: { matchLabels: { app: 'web' } } },
  });
  client.seed(nodes, ...Array.from({ length: nodeCount }, (_, i) => hollowNode(i)));
  const bound = new Promise<number>((resolve) => {
    let left = podCount;
    client.react(({ subresource }) => {
      if (subresource === 'binding' && --left === 0) {
        resolve(performance.now());
      }
    });
  });
  client.seed(pods, ...Array.from({ length: podCount }, (_, i) => pendingPod(i, kind)));
  const informers = createSharedInformers(client, logger);
  const before = performance.now();
  const scheduler = await startScheduler({ client, informers, logger });
  report(kind, nodeCount, podCount, before, await bound);
  await scheduler.stop();
  await informers.stop();
}

async function measureThroughApi(nodeCount: number, podCount: number): Promise<void> {
  const logger = createLogger('bench', 'warn');
  const server = await startTestingServer();
  const admin = server.api.clientFor({ name: 'admin', groups: ['system:masters'] });
  await admin.create(namespaces, { metadata: { name: 'bench' }, spec: {} });
  await admin.create(serviceaccounts, { metadata: { name: 'default', namespace: 'bench' } });
  for (let i = 0; i < nodeCount; i++) {
    // Admission taints a new node as not ready, and no node controller runs here to lift that.
    await admin.update(nodes, { ...(await admin.create(nodes, hollowNode(i))), spec: {} });
  }
  for (let i = 0; i < podCount; i++) {
    await admin.create(pods, pendingPod(i, 'plain'));
  }
  const client = server.api.clientFor({ name: 'system:kube-scheduler', groups: ['system:authenticated'] });
  const informers = createSharedInformers(client, logger);
  const before = performance.now();
  const scheduler = await startScheduler({ client, informers, logger });
  const bound = new Set<string>();
  for await (const { type, object } of admin.watch(pods, { namespace: 'bench' })) {
    if (type !== 'ERROR' && (object as Pod).spec.nodeName) {
      bound.add(object.metadata?.name ?? '');
    }
    if (bound.size === podCount) {
      break;
    }
  }
  report('api', nodeCount, podCount, before);
  await scheduler.stop();
  await informers.stop();
  await server.stop();
}

function report(kind: string, nodeCount: number, podCount: number, before: number, after = performance.now()): void {
  const seconds = (after - before) / 1000;
  printRow([kind, figure(nodeCount), figure(podCount), figure(seconds), figure(podCount / seconds)]);
}

// Not strict: the options of other benchmarks in the same run come here too.
const { values } = parseArgs({
  strict: false,
  options: { 'cluster-size': { type: 'string' }, pods: { type: 'string' }, kind: { type: 'string' } },
});
/** The same three, without their names. */
const positionals = process.argv[2]?.startsWith('-') ? [] : process.argv.slice(2);
const {
  'cluster-size': nodeCount = positionals[0] ?? sized(1000, 10),
  pods: podCount = positionals[1] ?? sized(10_000, 50),
  kind: only = positionals[2],
} = values;
setTimeout(() => {
  throw new Error('not all pods were bound within five minutes');
}, 300_000).unref();
printHeader(['kind', 'nodes', 'pods', 'seconds', 'pods bound per second']);
for (const kind of ['plain', 'spread', 'affinity'] as const) {
  if (only === undefined || only === kind) {
    await measure(Number(nodeCount), Number(podCount), kind);
  }
}
if (only === undefined || only === 'api') {
  await measureThroughApi(Number(nodeCount), Number(podCount));
}

import { join } from 'node:path';
import { containerdStateDir } from '../../daemon/kubelet/containerd.ts';
import { createTestNode, eventually } from '../integration/cluster/test-node.ts';
import { figure, printHeader, printNote, printRow } from './common/markdown.ts';
import { residentMebibytes, versionOf } from './common/processes.ts';
import { sized } from './common/size.ts';

/**
 * A whole node: cold start to Ready, idle memory, and the time from `kubectl apply` of 30 replicas to all Ready, beside what
 * containerd alone needs for 30 sandboxes with a container each (`crictl`-like, through `ctr`), so that our share is seen.
 */
const cleanUps: (() => Promise<void>)[] = [];
const node = createTestNode({ teardown: (handler) => cleanUps.push(handler) });

const replicas = sized(30, 2);

const manifest = `
apiVersion: apps/v1
kind: Deployment
metadata: { name: bench }
spec:
  replicas: ${replicas}
  selector: { matchLabels: { app: bench } }
  template:
    metadata: { labels: { app: bench } }
    spec:
      terminationGracePeriodSeconds: 0
      containers: [{ name: main, image: 'balsa.local/demo:v1' }]
`;

/** Seconds that containerd and runc alone take to start a pause and a demo container for each replica, two at a time. */
async function containerdAlone(): Promise<number> {
  const socket = join(containerdStateDir(node.dataDir, node.runDir), 'containerd.sock');
  const began = performance.now();
  let next = 0;
  const worker = async (): Promise<void> => {
    for (let index = next++; index < 2 * replicas; index = next++) {
      const image = index % 2 === 0 ? 'balsa.local/pause:1' : 'balsa.local/demo:v1';
      await node.namespace.exec(['ctr', '-a', socket, '-n', 'k8s.io', 'run', '--detach', image, `bench-${index}`]);
    }
  };
  await Promise.all([worker(), worker()]);
  const seconds = (performance.now() - began) / 1000;
  for (let index = 0; index < 2 * replicas; index++)
    await node.namespace.exec(['ctr', '-a', socket, '-n', 'k8s.io', 'tasks', 'rm', '--force', `bench-${index}`]);
  return seconds;
}

try {
  const first = await node.start();
  await node.stop();
  const second = await node.start();
  await new Promise((resolve) => setTimeout(resolve, sized(15_000, 0)));
  const idle = residentMebibytes(node.pid);
  const alone = await containerdAlone();
  const began = performance.now();
  await node.kubectl(['apply', '-f', '-'], { input: manifest });
  await eventually(
    'all replicas are Ready',
    async () =>
      (await node.kubectl(['get', 'deployment', 'bench', '-o', 'jsonpath={.status.readyReplicas}'])) ===
      String(replicas),
    180_000,
  );
  const seconds = (performance.now() - began) / 1000;
  printNote(`containerd ${versionOf('containerd')}, runc ${versionOf('runc')}.`);
  printHeader(['one node', 'measured']);
  printRow(['first start to Ready', `${first.toFixed(1)} s`]);
  printRow(['restart to Ready', `${second.toFixed(1)} s`]);
  printRow(['resident memory of balsad, idle', `${figure(idle)} MiB`]);
  printRow([`resident memory of balsad with ${replicas} pods`, `${figure(residentMebibytes(node.pid))} MiB`]);
  printRow([`${replicas} replicas, from \`kubectl apply\` to all Ready`, `${seconds.toFixed(1)} s`]);
  printRow([`${2 * replicas} containers with containerd and runc alone`, `${alone.toFixed(1)} s`]);
} finally {
  for (const cleanUp of cleanUps) await cleanUp();
}

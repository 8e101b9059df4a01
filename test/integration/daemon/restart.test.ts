import { existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import t from 'tap';
import { pod } from '../../../daemon/apimachinery/testing/objects.ts';
import { containerdStateDir } from '../../../daemon/kubelet/runtime/containerd/containerd.ts';
import { commandLineOf } from '../../../daemon/lib/processes.ts';
import { eventuallyMatches } from '../../../daemon/lib/testing/eventually.ts';
import { seed } from '../../../daemon/lib/testing/seed.ts';
import { snapshotStatus } from '../../../daemon/store/snapshot/snapshot-file.ts';
import { deployment } from '../../harness/manifests.ts';
import { createTestNode, eventually, requireRoot } from '../../harness/test-node.ts';
import { Random } from '../../rigs/simulation/random.ts';

/** What survives: an orderly stop, kill -9 at random moments of a rolling update, and kill -9 of containerd. */
requireRoot();
t.setTimeout(480_000);
t.jobs = 1;

const node = createTestNode(t);

const readinessProbe = { httpGet: { path: '/', port: 8080 }, periodSeconds: 1 };
const survivor = (version: string) =>
  deployment('survivor', { container: { image: `balsa.local/demo:${version}`, readinessProbe } }, { replicas: 3 });

interface RunningContainer {
  readonly pod: string;
  readonly id: string;
}

/** Containers that really run, from containerd itself: nothing that the API says can hide a leak here. */
async function runningContainers(): Promise<RunningContainer[]> {
  const socket = join(containerdStateDir(node.dataDir, node.runDir), 'containerd.sock');
  const ctr = (...args: string[]) => node.namespace.exec(['ctr', '-a', socket, '-n', 'k8s.io', ...args]);
  const listed = await ctr('tasks', 'list');
  const running = listed
    .trim()
    .split('\n')
    .slice(1)
    .map((line) => line.split(/\s+/))
    .filter(([, , state]) => state === 'RUNNING')
    .map(([id = '']) => id);
  const containers = await Promise.all(
    running.map(async (id) => {
      const info = JSON.parse(await ctr('containers', 'info', id));
      return { id, kind: info.Labels['io.cri-containerd.kind'], pod: info.Labels['io.kubernetes.pod.name'] ?? '' };
    }),
  );
  return containers.filter(({ kind }) => kind === 'container');
}

const podNames = async (): Promise<string[]> =>
  (await node.kubectl(['get', 'pods', '-l', 'app=survivor', '-o', 'jsonpath={.items[*].metadata.name}']))
    .split(' ')
    .sort();

await t.test('pods live through an orderly stop and are adopted by the next start', async (t) => {
  await node.start();
  await node.apply(survivor('v1'));
  await node.kubectl(['rollout', 'status', 'deployment/survivor', '--timeout=90s']);
  const before = await runningContainers();
  t.equal(before.length, 3);
  const gate = join(node.directory, 'gate');
  mkdirSync(gate);
  const script = 'until [ -e /gate/go ]; do sleep 0.1; done; seq 100000; touch /gate/done; exec sleep 600';
  const container = { command: ['sh', '-c', script], volumeMounts: [{ name: 'gate', mountPath: '/gate' }] };
  const volumes = [{ name: 'gate', hostPath: { path: gate } }];
  await node.apply(
    pod('writer', { image: 'balsa.local/demo:v1', container, volumes, terminationGracePeriodSeconds: 0 }),
  );
  await node.kubectl(['wait', '--for=condition=Ready', 'pod/writer', '--timeout=90s']);
  const containerd = () => node.ownProcesses().find((pid) => basename(commandLineOf(pid)[0] ?? '') === 'containerd');
  const earlier = containerd();
  t.equal(await node.stop(), 0);
  writeFileSync(join(gate, 'go'), '');
  await eventually('a pod writes more than a pipe holds while balsad is stopped', () => existsSync(join(gate, 'done')));
  await node.start();
  t.equal(containerd(), earlier, 'containerd runs on, as nothing of it has changed');
  await eventually('its log is whole', async () => (await node.kubectl(['logs', 'writer', '--tail=1'])) === '100000\n');
  await node.kubectl(['delete', 'pod', 'writer']);
  await eventually('its container has gone', async () => (await runningContainers()).length === 3);
  t.same((await podNames()).sort(), before.map(({ pod }) => pod).sort());
  const ready = await eventually('three pods ready again', async () =>
    /survivor +3\/3 /.test(await node.kubectl(['get', 'deployment', 'survivor'])),
  );
  t.ok(ready);

  await node.stop();
  mkdirSync(join(node.dataDir, 'containerd/config.toml.d'), { recursive: true });
  writeFileSync(join(node.dataDir, 'containerd/config.toml.d/log.toml'), '[debug]\nlevel = "warn"\n');
  await node.start();
  const reconfigured = containerd();
  t.not(reconfigured, earlier, 'a new configuration restarts containerd');

  await node.stop();
  process.kill(reconfigured, 'SIGSTOP');
  await node.start();
  t.not(containerd(), reconfigured, 'a containerd that hangs is replaced');
  t.same(
    (await runningContainers()).map(({ id }) => id).sort(),
    before.map(({ id }) => id).sort(),
    'the very same containers',
  );
  t.match(
    await node.kubectl(['get', 'pods', '-l', 'app=survivor', '--no-headers']),
    /^(\S+ +1\/1 +Running +0 .*\n){3}$/,
  );
});

await t.test('kill -9 at random moments of a rolling update: it completes, nothing leaks or runs twice', async (t) => {
  const random = new Random(seed);
  for (const [round, version] of ['v2', 'v1', 'v2'].entries()) {
    await node.apply(survivor(version));
    const wait = random.below(2500);
    t.comment(`round ${round}: killed after ${wait} ms`);
    await new Promise((resolve) => setTimeout(resolve, wait));
    await node.kill();
    await node.start();
    await node.kubectl(['rollout', 'status', 'deployment/survivor', '--timeout=90s']);
    const pods = await eventually('only the new pods are left', async () => {
      const names = await podNames();
      return names.length === 3 && names;
    });
    const containers = await eventually('one container for each pod', async () => {
      const running = await runningContainers();
      return running.length === 3 && running;
    });
    t.same(containers.map(({ pod }) => pod).sort(), pods);
    t.match(
      await node.kubectl(['get', 'pods', '-l', 'app=survivor', '-o', 'jsonpath={.items[*].spec.containers[0].image}']),
      `balsa.local/demo:${version}`,
    );
  }
});

await t.test('containerd dies: it is started again, pods are still there', async (t) => {
  const before = (await runningContainers()).map(({ id }) => id).sort();
  const pid = (
    await node.namespace.exec(['sh', '-c', `pgrep -f '^(\\S*/)?containerd .*${node.directory}' | head -1`])
  ).trim();
  // Process 0 would be the test runner and all its group.
  if (!t.match(pid, /^\d+$/)) return;
  process.kill(Number(pid), 'SIGKILL');
  await eventually('containerd answers again', async () => (await runningContainers()).length === 3);
  t.same((await runningContainers()).map(({ id }) => id).sort(), before);
  await node.kubectl(['scale', 'deployment/survivor', '--replicas=4']);
  await node.kubectl(['rollout', 'status', 'deployment/survivor', '--timeout=90s']);
});

await t.test('a deleted Node gets its range back, and the DNS metrics are served there', async (t) => {
  const range = () => node.kubectl(['get', 'node', node.name, '-o', 'jsonpath={.spec.podCIDR}']);
  const before = await range();
  await node.kubectl(['delete', 'node', node.name, '--wait=false']);
  t.equal(await eventually('the Node has a range', async () => (await range()) || false), before);
  await eventually('a pod scrapes the endpoint', async () => {
    const ip = await node.kubectl(['-n', 'kube-system', 'get', 'endpoints', 'kube-dns', '-o', 'jsonpath={..ip}']);
    return (
      ip !== '' &&
      /^coredns_/m.test(
        await node.kubectl(['exec', 'deployment/survivor', '--', 'wget', '-qO-', `http://${ip}:9153/metrics`]),
      )
    );
  });
});

await t.test('--stop-all leaves nothing running, and a start brings the pods back', async (t) => {
  const ofOther = [`--data-dir=${node.directory}/other`, `--run-dir=${node.runDir}`];
  await t.rejects(node.namespace.exec([...node.programs.balsad, '--stop-all', ...ofOther]), /nothing was stopped/);
  const before = await podNames();
  // A kill -9 during a container's start fails that start, so a pod may have restarted already.
  const restarts = (await node.kubectl(['get', 'pods', '-o', 'jsonpath={..restartCount}'])).split(' ').map(Number);
  t.equal(restarts.length, 4);
  await node.balsad('--stop-all');
  await eventually('no process is left', async () => node.ownProcesses().length === 0);
  t.notMatch(readFileSync('/proc/self/mountinfo', 'utf8'), new RegExp(`${node.runDir}/|${node.dataDir}/kubelet[-/ ]`));
  t.notMatch(await node.namespace.exec(['nft', 'list', 'tables']), 'balsa');
  await node.start();
  const rows = restarts.map((count) => `\\S+ +1/1 +Running +${count + 1} .*\n`);
  await eventuallyMatches(t, () => node.kubectl(['get', 'pods', '--no-headers']), new RegExp(`^${rows.join('')}$`));
  t.same(await podNames(), before);
});

await t.test('--clean removes everything, once that is confirmed', async (t) => {
  t.equal(await node.stop(), 0);
  await t.rejects(node.balsad('--clean'), /the cluster's only server.*add --yes/s, 'without a terminal');
  t.ok(existsSync(`${node.dataDir}/store`));

  await node.balsad('--clean', '--keep-volumes');
  const saved = readdirSync(`${node.dataDir}/snapshots`).find((name) => name.startsWith('before-clean-'));
  const { totalKeys } = await snapshotStatus(`${node.dataDir}/snapshots/${saved}`);
  t.ok(totalKeys > 100, `--keep-volumes saves the store, and so need not ask: ${totalKeys} keys`);

  await node.balsad('--clean', '--yes');
  t.equal((await node.namespace.exec(['nft', 'list', 'tables'])).includes('balsa'), false);
  t.equal((await node.namespace.exec(['ip', '-o', 'link'])).includes('balsa0'), false);
  t.same(node.ownProcesses(), []);
  t.notOk(existsSync(node.dataDir));
  t.notOk(existsSync(node.runDir));
});

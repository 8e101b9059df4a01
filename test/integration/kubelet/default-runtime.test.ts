import { mkdirSync, readFileSync, rmSync, symlinkSync } from 'node:fs';
import { dirname, join } from 'node:path';
import t from 'tap';
import { containerdStateDir } from '../../../daemon/kubelet/runtime/containerd/containerd.ts';
import { findShippedCrun } from '../../../daemon/kubelet/runtime/containerd/shipped-crun.ts';
import { leaveHybridCgroups } from '../../harness/hybrid-cgroups.ts';
import { inPrivateNetwork } from '../../harness/private-network.ts';
import { createTestNode, eventually, requireRoot, type TestNode } from '../../harness/test-node.ts';
import { shippedPrograms } from '../../stacks/programs.ts';

requireRoot();
const shippedPath = (await shippedPrograms())['PATH'];

/** Puts a release in `directory` on the PATH. Returns its crun, which the test may remove. */
function linkRelease(directory: string): string {
  for (const file of ['bin/containerd', 'libexec/crun']) {
    mkdirSync(dirname(join(directory, file)), { recursive: true });
    symlinkSync(join(findShippedCrun(shippedPath)!, '../..', file), join(directory, file));
  }
  process.env['PATH'] = `${directory}/bin:${shippedPath}`;
  return join(directory, 'libexec/crun');
}

async function runningContainer(node: TestNode, pod: string, restarts = 0) {
  const id = await eventually(`${pod} runs`, async () => {
    const [status] = JSON.parse(await node.kubectl(['get', 'pod', pod, '-o', 'json'])).status.containerStatuses;
    return status.state.running && status.restartCount === restarts && status.containerID.split('//')[1];
  });
  const bundle = join(containerdStateDir(node.dataDir, node.runDir), 'state/io.containerd.runtime.v2.task/k8s.io', id);
  const read = (name: string): string => readFileSync(join(bundle, name), 'utf8');
  return { pid: Number(read('init.pid')), runtime: read('options.json').includes('/crun"') ? 'crun' : 'runc' };
}

/** Returns the runtime. */
async function startPod(node: TestNode, name: string, hostPort: number): Promise<string> {
  const containers = [{ name, image: 'balsa.local/demo:v1', ports: [{ containerPort: 8080, hostPort }] }];
  const spec = { terminationGracePeriodSeconds: 1, containers };
  await eventually(`${name} is created`, () => node.apply({ apiVersion: 'v1', kind: 'Pod', metadata: { name }, spec }));
  return (await runningContainer(node, name)).runtime;
}

/** Returns the runtime. */
async function restartContainer(node: TestNode, pod: string): Promise<string> {
  process.kill((await runningContainer(node, pod)).pid, 'SIGKILL');
  return (await runningContainer(node, pod, 1)).runtime;
}

if (inPrivateNetwork(t, import.meta.url))
  await t.test('pods keep their runtime and host ports when the default runtime changes', async (t) => {
    t.setTimeout(280_000);
    leaveHybridCgroups();
    const node = createTestNode(t);
    const crun = linkRelease(join(node.directory, 'release'));
    await node.start(undefined, ['--default-runtime=runc']);
    t.equal(await startPod(node, 'old', 8001), 'runc');

    await node.stop();
    await node.start();
    const runtimes = await Promise.all([startPod(node, 'new', 8002), restartContainer(node, 'old')]);
    t.same(runtimes, ['crun', 'runc'], 'only a new pod gets crun', { log: node.tail() });

    await node.stop();
    rmSync(crun);
    await node.start();
    t.equal(await restartContainer(node, 'new'), 'crun', 'and keeps it under a release without crun');
    await eventually('lo is up', () => node.kubectl(['exec', 'new', '--', 'wget', '-qO-', 'http://127.0.0.1:8080/']));
    for (const port of [8001, 8002])
      await node.namespace.exec(['curl', '-sSf', '-m', '20', '--noproxy', '*', `${node.namespace.address}:${port}`]);
    await node.kubectl(['delete', 'pods', '--all']);
    t.notMatch(await node.namespace.exec(['iptables-save', '-t', 'nat']), /dports? 800[12]/);
  });

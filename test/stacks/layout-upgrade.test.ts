// A node with the default directories is upgraded and goes back while its pods run, and leaves others' files alone.
import { lstatSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { pod } from '../../daemon/apimachinery/testing/objects.ts';
import { isOnOwnHost, onOwnHost } from '../harness/own-host.ts';
import {
  builtPrograms,
  createDefaultNode,
  eventually,
  type Programs,
  requireRoot,
  type TestNode,
} from '../harness/test-node.ts';
import { previousRelease, programsOf } from './release.ts';

requireRoot();

// A build needs the real host.
if (!isOnOwnHost()) programsOf(previousRelease);

/** Starts a pod that has written its name to a volume. */
async function run(node: TestNode, name: string): Promise<void> {
  const object = pod(name, {
    image: 'balsa.local/demo:v1',
    terminationGracePeriodSeconds: 0,
    container: { volumeMounts: [{ name: 'data', mountPath: '/data' }] },
    volumes: [{ name: 'data', emptyDir: { medium: 'Memory' } }],
  });
  await eventually('the pod is created', () => node.apply({ apiVersion: 'v1', kind: 'Pod', ...object }));
  await node.kubectl(['wait', '--for=condition=Ready', `pod/${name}`, '--timeout=120s']);
  await node.kubectl(['exec', name, '--', 'sh', '-c', `echo ${name} > /data/file`]);
}

/** The same before and after, if the pod was not restarted. */
const stateOf = (node: TestNode, name: string): Promise<string> =>
  eventually('the pod answers', async () => {
    const status = '-o=jsonpath={.status.podIP} {.status.containerStatuses[0].containerID}';
    const inside = await node.kubectl(['exec', name, '--', 'sh', '-c', 'cat /data/file; readlink /proc/1/ns/net']);
    return `${await node.kubectl(['get', 'pod', name, status])} ${inside}`;
  });

async function switchTo(node: TestNode, programs: Programs): Promise<void> {
  await node.stop();
  node.programs = programs;
  await node.start(300_000);
}

const podNamespaces = (): string[] => readdirSync('/run/netns').filter((name) => name.startsWith('cni-'));

if (onOwnHost(t, import.meta.url, 1_800_000)) {
  await t.test('from the last release, and back', async (t) => {
    const node = createDefaultNode(t);
    await switchTo(node, programsOf(previousRelease));
    await run(node, 'old');
    const old = await stateOf(node, 'old');

    await switchTo(node, builtPrograms);
    await run(node, 'new');
    t.equal(await stateOf(node, 'old'), old);
    const uid = await node.kubectl(['get', 'pod', 'old', '-o=jsonpath={.metadata.uid}']);
    t.equal(readFileSync(`/var/lib/kubelet/pods/${uid}/volumes/kubernetes.io~empty-dir/data/file`, 'utf8'), 'old\n');
    t.equal(podNamespaces().length, 2);

    const recent = await stateOf(node, 'new');
    await switchTo(node, programsOf(previousRelease));
    await run(node, 'back');
    t.same([await stateOf(node, 'old'), await stateOf(node, 'new')], [old, recent], 'after going back');

    await node.kubectl(['delete', 'pods', '--all']);
    await eventually('the namespace is removed', () => podNamespaces().length === 0);
    await node.stop();
    node.programs = builtPrograms;
    await node.balsad('--clean', '--yes');
    t.equal(lstatSync('/var/lib/kubelet', { throwIfNoEntry: false }), undefined);
  });

  await t.test("another kubelet's and k3s's files stay as they are", async (t) => {
    const files = [
      '/var/lib/kubelet/pods/uid/volumes/file',
      '/run/k3s/containerd/containerd.sock',
      '/run/netns/cni-other',
    ];
    for (const file of files) {
      mkdirSync(join(file, '..'), { recursive: true });
      writeFileSync(file, 'theirs');
    }
    t.teardown(() => rmSync('/var/lib/kubelet', { recursive: true }));
    const node = createDefaultNode(t);
    await node.start(300_000);
    await run(node, 'web');
    t.match(node.tail(200), '/var/lib/kubelet is left as it is');
    await node.balsad('--stop-all');
    await node.balsad('--clean', '--yes');
    for (const file of files) t.equal(readFileSync(file, 'utf8'), 'theirs', file);
    t.same(readdirSync('/var/lib/kubelet'), ['pods']);
  });

  await t.test('a kubelet that has followed the link keeps its files', async (t) => {
    const node = createDefaultNode(t);
    await node.start(300_000);
    await node.stop();
    writeFileSync('/var/lib/kubelet/cpu_manager_state', '{"policyName":"none"}');
    await t.rejects(node.start(), /another kubelet/);
    for (const command of [['--stop-all'], ['--clean', '--yes']])
      await t.rejects(node.balsad(...command), /another kubelet/);
    rmSync('/var/lib/kubelet/cpu_manager_state');
    await node.balsad('--clean', '--yes');
  });
}

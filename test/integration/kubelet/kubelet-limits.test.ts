import { readdirSync, readFileSync } from 'node:fs';
import { cpus, totalmem } from 'node:os';
import { join } from 'node:path';
import t from 'tap';
import { hasCgroup2, usesSystemdCgroups } from '../../../daemon/kubelet/runtime/containerd/config.ts';
import { eventuallyMatches } from '../../../daemon/lib/testing/eventually.ts';
import { otherRuntime } from '../../harness/other-runtime.ts';
import { destroyCgroups, inCgroups, makeCgroups } from '../../harness/own-cgroups.ts';
import { builtPrograms, createTestNodesOf, eventually, requireRoot } from '../../harness/test-node.ts';

/** Reserved resources, PID limits, log limits and soft eviction, on a node with a cgroup tree of its own. */
requireRoot();
t.setTimeout(600_000);
t.jobs = 1;

const MI = 2 ** 20;
// Another runtime is no child of balsad, and has its cgroups from its rig.
const root = otherRuntime ? '' : `balsa-limits-${process.pid}`;
const cgroups = otherRuntime ? [] : makeCgroups(root);
// The last to run.
t.teardown(() => destroyCgroups(cgroups));
const balsad = otherRuntime ? builtPrograms.balsad : inCgroups(cgroups, builtPrograms.balsad);
const node = createTestNodesOf(t, { ...builtPrograms, balsad }, 1)[0]!;
const pods = otherRuntime && usesSystemdCgroups() ? 'kubepods.slice' : 'kubepods';
const kubepods = (controller: string, v1: string, v2: string = v1): number =>
  Number(
    readFileSync(
      hasCgroup2() ? `/sys/fs/cgroup/${root}/${pods}/${v2}` : `/sys/fs/cgroup/${controller}/${root}/kubepods/${v1}`,
      'utf8',
    ),
  );
const get = async (...args: string[]) => JSON.parse(await node.kubectl(['get', ...args, '-o', 'json']));
const patient = '--overrides={"spec":{"terminationGracePeriodSeconds":600}}';
const run = (name: string, script: string) =>
  node.kubectl([
    'run',
    name,
    '--image=balsa.local/demo',
    '--restart=Never',
    patient,
    '--command',
    '--',
    'sh',
    '-c',
    script,
  ]);
const ended = (name: string) =>
  eventually(
    `${name} ends`,
    async () => {
      const { status } = await get('pod', name);
      return status.containerStatuses?.[0].state.terminated && status;
    },
    180_000,
  );
const hasMemoryPressure = async () =>
  (await get('node', node.name)).status.conditions.some(
    ({ type, status }: Record<string, string>) => type === 'MemoryPressure' && status === 'True',
  );

await t.test('what is reserved is neither allocatable nor within the limits of kubepods', async (t) => {
  await node.start(120_000, [
    `--system-reserved=memory=${totalmem() - 600 * MI},pid=1000`,
    '--kube-reserved=cpu=500m,memory=200Mi',
    '--pod-max-pids=30',
    '--eviction-hard=memory.available<10Mi',
    '--eviction-soft=memory.available<300Mi',
    '--eviction-soft-grace-period=memory.available=1s',
    '--eviction-max-pod-grace-period=600',
    '--eviction-pressure-transition-period=0s',
    '--container-log-max-size=1Ki',
    '--container-log-max-files=2',
  ]);
  await eventually('the default ServiceAccount', () => node.kubectl(['get', 'serviceaccount', 'default']));
  await run('talker', 'while :; do seq 500; sleep 1; done');
  const { allocatable } = (await get('node', node.name)).status;
  t.match(allocatable, { cpu: `${cpus().length * 1000 - 500}m`, memory: '390Mi' });
  t.equal(kubepods('memory', 'memory.limit_in_bytes', 'memory.max'), 400 * MI);
  const limits = ['pid_max', 'threads-max'].map((name) => Number(readFileSync(`/proc/sys/kernel/${name}`, 'utf8')));
  t.equal(kubepods('pids', 'pids.max'), Math.min(...limits) - 1000);
  const configz = await node.kubectl(['get', '--raw', `/api/v1/nodes/${node.name}/proxy/configz`]);
  t.match(JSON.parse(configz).kubeletconfig, { podPidsLimit: 30, kubeReserved: { cpu: '500m' } });
  t.match(
    JSON.parse(configz).kubeletconfig,
    {
      cpuManagerPolicy: 'none',
      memoryManagerPolicy: 'None',
      topologyManagerPolicy: 'none',
      topologyManagerScope: 'container',
    },
    'no CPU or memory is set aside for a pod, and /configz says so',
  );
});

await t.test('a pod cannot have more processes than --pod-max-pids', async (t) => {
  await run('forker', 'i=0; while [ $i -lt 100 ]; do sleep 600 & i=$((i+1)); done');
  await ended('forker');
  t.match(await node.kubectl(['logs', 'forker']), /can't fork/);
});

await t.test('a pod that eats into the soft threshold of kubepods is evicted, with time to stop', async (t) => {
  // Longer than a hard eviction would wait.
  const stop = 'sleep 3; until [ -e /go ]; do sleep 0.2; done; exit 7';
  await run('hog', `trap "${stop}" TERM; dd if=/dev/zero bs=150M count=1 | sleep 900 & wait`);
  await eventually('MemoryPressure', hasMemoryPressure, 180_000);
  // The container may end before the command is over.
  await eventually(
    'the hog is let go',
    async () => {
      await node.tryKubectl(['exec', 'hog', '--', 'touch', '/go']);
      return (await get('pod', 'hog')).status.containerStatuses?.[0].state.terminated;
    },
    180_000,
  );
  const status = await ended('hog');
  t.match(status, { reason: 'Evicted', message: /low on resource: memory. Threshold quantity: 300Mi/ });
  t.equal(status.containerStatuses[0].state.terminated.exitCode, 7);
  await eventually('the pressure ends', async () => !(await hasMemoryPressure()));
  t.equal((await get('pod', 'talker')).status.phase, 'Running');
});

await t.test('logs are rotated at --container-log-max-size', async (t) => {
  const logs = join(node.dataDir, 'logs/pods', `default_talker_${(await get('pod', 'talker')).metadata.uid}`, 'talker');
  await eventuallyMatches(t, () => readdirSync(logs).sort().join(), /^0\.log,0\.log\.\d{8}-\d{6}$/);
});

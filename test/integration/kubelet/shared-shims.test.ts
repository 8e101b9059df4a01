// Pods that share a containerd shim, beside neighbours that misbehave.
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { containerdStateDir } from '../../../daemon/kubelet/runtime/containerd/containerd.ts';
import { findStrayShims } from '../../../daemon/kubelet/runtime/containerd/shims/stray-shims.ts';
import { isRunning, killProcesses } from '../../../daemon/lib/processes.ts';
import { leaveHybridCgroups } from '../../harness/hybrid-cgroups.ts';
import { inPrivateNetwork } from '../../harness/private-network.ts';
import { mountShare } from '../../harness/share.ts';
import { journalWriter, processesOfContainer } from '../../harness/shims.ts';
import { createTestNode, eventually, requireRoot } from '../../harness/test-node.ts';

requireRoot();

if (inPrivateNetwork(t, import.meta.url))
  await t.test('pods of one namespace share a shim', async (t) => {
    t.setTimeout(400_000);
    leaveHybridCgroups();
    const node = createTestNode(t, '--disable=ingress,gateway,metrics,helm');
    await node.start();
    const stateDir = containerdStateDir(node.dataDir, node.runDir);

    const kubectl = (pod, verb, ...args) => node.kubectl([verb, '-n', pod.split('/')[0], pod.split('/')[1], ...args]);
    const statusOf = async (pod) =>
      JSON.parse(await node.kubectl(['get', 'pod', '-n', ...pod.split('/'), '-o', 'json'])).status.containerStatuses[0];
    const remove = (pod) => node.kubectl(['delete', 'pod', '-n', ...pod.split('/')]);
    const answers = async (pod) => (await kubectl(pod, 'exec', '--', 'echo', 'here')) === 'here\n';
    const journalOf = (pod, lines) =>
      eventually(`${pod} has started`, async () => {
        const journal = (await kubectl(pod, 'exec', '--', 'cat', '/data/journal')).trim().split('\n');
        return journal.length >= lines && journal.join(' ');
      });
    const hasEvent = (pod, reason, shim) =>
      eventually(`${pod} has the event ${reason}`, async () => {
        const [namespace, name] = pod.split('/');
        const selector = `--field-selector=involvedObject.name=${name},reason=${reason}`;
        return (await node.kubectl(['get', 'events', '-n', namespace, selector])).includes(`(process ${shim})`);
      });

    function create(pod, { container = {}, spec = {}, annotations = {} } = {}) {
      const [namespace, name] = pod.split('/');
      const containers = [{ name, image: 'balsa.local/demo:v1', command: ['sleep', '1000'], ...container }];
      const manifest = { apiVersion: 'v1', kind: 'Pod', metadata: { namespace, name, annotations } };
      return eventually(`${pod} is created`, () =>
        node.apply({ ...manifest, spec: { terminationGracePeriodSeconds: 1, containers, ...spec } }),
      );
    }

    /** Returns the container's process and its shim, once it runs. */
    async function running(pod, restarts = 0) {
      const id = await eventually(
        `${pod} runs`,
        async () => {
          const { state, restartCount, containerID } = await statusOf(pod);
          return state.running && restartCount === restarts && containerID;
        },
        120_000,
      );
      return processesOfContainer(node, id);
    }

    async function start(pod, options) {
      await create(pod, options);
      return running(pod);
    }

    await node.kubectl(['create', 'namespace', 'other']);
    const first = await start('default/first');
    const annotations = { 'io.containerd.runc.v2.group': 'chosen' };
    const [neighbour, stranger] = await Promise.all([
      start('default/neighbour', { annotations }),
      start('other/stranger', {
        annotations,
        container: journalWriter,
        spec: { volumes: [{ name: 'data', emptyDir: {} }], terminationGracePeriodSeconds: 30 },
      }),
    ]);
    t.equal(neighbour.shim, first.shim);
    t.not(stranger.shim, first.shim, 'a pod cannot choose its group');

    await t.test('the shim outlives its first pod', async (t) => {
      await remove('default/first');
      t.strictSame(findStrayShims(join(stateDir, 'containerd.sock')), []);
      const late = await start('default/late', { container: { command: ['sh', '-c', 'echo only; exec sleep 1000'] } });
      t.equal(late.shim, first.shim);
      t.equal(await eventually('it has a log', () => kubectl('default/late', 'logs')), 'only\n');
    });

    await t.test('a flood of logs, an OOM kill and a frozen pod spare a neighbour', async (t) => {
      const flood = await start('default/flood', { container: { command: ['yes'] } });
      t.equal(flood.shim, first.shim);
      t.ok(await answers('default/neighbour'));

      const cgroups = readFileSync(`/proc/${flood.pid}/cgroup`, 'utf8');
      const v1 = /:freezer:(.*)/.exec(cgroups)?.[1];
      const file = `/sys/fs/cgroup/${v1 ? `freezer${v1}/freezer.state` : `${/0::(.*)/.exec(cgroups)[1]}/cgroup.freeze`}`;
      writeFileSync(file, v1 ? 'FROZEN' : '1');
      const removal = remove('default/flood');
      try {
        const container = { command: ['tail', '/dev/zero'], resources: { limits: { memory: '24Mi' } } };
        await create('default/greedy', { container, spec: { restartPolicy: 'Never' } });
        const ended = await eventually('it is killed', async () => (await statusOf('default/greedy')).state.terminated);
        t.equal(ended.exitCode, 137);
        t.ok(await answers('default/neighbour'));
      } finally {
        // The runtime may have thawed and removed it already.
        await Promise.allSettled([(async () => writeFileSync(file, v1 ? 'THAWED' : '0'))()]);
        await removal;
      }
    });

    await t.test('a pod whose mount hangs has a shim of its own', async (t) => {
      const path = join(node.directory, 'share');
      const share = await mountShare(path);
      t.teardown(() => share.remove());
      const container = { volumeMounts: [{ name: 'share', mountPath: '/share' }] };
      const mounter = await start('default/mounter', {
        container,
        spec: { volumes: [{ name: 'share', hostPath: { path } }] },
      });
      t.not(mounter.shim, first.shim);
      await share.freeze();
      process.kill(mounter.pid, 'SIGKILL');
      await eventually('it has ended', async () => !(await statusOf('default/mounter')).state.running);
      t.ok(await answers('default/neighbour'));
      await share.thaw();
      await remove('default/mounter');
    });

    await t.test('a stuck or killed shim costs only its own pods', async (t) => {
      process.kill(stranger.shim, 'SIGSTOP');
      try {
        await remove('default/late');
        t.ok(await answers('default/neighbour'));
        t.not((await start('other/newcomer')).shim, stranger.shim);
      } finally {
        process.kill(stranger.shim, 'SIGKILL');
      }
      await running('other/stranger', 1);
      t.equal(await journalOf('other/stranger', 3), 'start stop start', 'the old process has ended first');
      await hasEvent('other/stranger', 'ShimDied', stranger.shim);
      t.strictSame(await running('default/neighbour'), neighbour);
    });

    await t.test('a container that exits while containerd restarts keeps its exit code', async (t) => {
      const exiting = (code) => ({ command: ['sh', '-c', `trap 'exit ${code}' USR1; echo up; sleep 1000 & wait`] });
      const ownShim = { resources: { limits: { cpu: '99m' } } };
      const once = { restartPolicy: 'Never' };
      const pods = {
        'default/succeeds': { container: exiting(0), spec: once },
        'default/restarts': { container: exiting(3) },
        'default/fails': { container: { ...exiting(7), ...ownShim }, spec: once },
      };
      const started = await Promise.all(Object.entries(pods).map(([pod, options]) => start(pod, options)));
      t.strictSame(
        started.map(({ shim }) => shim === first.shim),
        [true, true, false],
      );
      for (const pod of Object.keys(pods)) await eventually(`${pod} has set its trap`, () => kubectl(pod, 'logs'));

      // A stopped balsad cannot start containerd again before the containers have exited.
      process.kill(node.pid, 'SIGSTOP');
      try {
        await killProcesses([Number(readFileSync(join(stateDir, 'containerd.pid'), 'utf8'))]);
        for (const { pid } of started) process.kill(pid, 'SIGUSR1');
        await eventually('they have exited', () => !started.some(({ pid }) => isRunning(pid)));
      } finally {
        process.kill(node.pid, 'SIGCONT');
      }

      const endOf = (pod) => eventually(`${pod} has ended`, async () => (await statusOf(pod)).state.terminated);
      t.has(await endOf('default/succeeds'), { exitCode: 0, reason: 'Completed' });
      t.has(await endOf('default/fails'), { exitCode: 7, reason: 'Error' });
      await running('default/restarts', 1);
      t.equal((await statusOf('default/restarts')).lastState.terminated.exitCode, 3);
      t.strictSame(await running('default/neighbour'), neighbour);
      await eventually('the shim of the ended pod is gone', () => !isRunning(started[2].shim));
    });

    await t.test('an exec probe that times out leaves no child, and spares those of others', async (t) => {
      const probe = 'sleep 1001 & echo $! >>/tmp/children; wait';
      const container = {
        // The first process collects the orphans.
        command: ['sh', '-c', 'sleep 1000 & wait'],
        lifecycle: { postStart: { exec: { command: ['sh', '-c', 'sleep 1002 >/dev/null 2>&1 &'] } } },
        readinessProbe: { exec: { command: ['sh', '-c', probe] }, periodSeconds: 1 },
      };
      await start('default/probed', { container });
      const run = (script) => kubectl('default/probed', 'exec', '--', 'sh', '-c', script);
      await eventually('a second probe has begun', async () => Number(await run('wc -l </tmp/children')) >= 2);
      t.equal(await run('cat /proc/$(head -n 1 /tmp/children)/cmdline 2>/dev/null; true'), '');
      t.match(await run('ps'), /sleep 1002/);
      await remove('default/probed');
    });

    await t.test('after a restart, running pods stay and new ones get a new shim', async (t) => {
      await node.stop();
      await node.start();
      t.ok(await eventually('exec works again', () => answers('default/neighbour')));
      t.strictSame(await running('default/neighbour'), neighbour);
      t.not((await start('default/new')).shim, first.shim);
    });

    const stuck = await running('other/stranger', 1);
    await node.stop();
    process.kill(stuck.shim, 'SIGSTOP');
    await node.start(undefined, ['--shared-shims=false']);

    await t.test('--shared-shims=false gives each pod its own', async (t) => {
      t.not((await start('other/one')).shim, (await start('other/two')).shim);
    });

    await t.test('a shim that got stuck while balsad was down is named, and its pods restart', async (t) => {
      await hasEvent('other/stranger', 'ShimUnresponsive', stuck.shim);
      const [why, summary] = await Promise.all([
        node.balsactl('why', '-n', 'other', 'pod/stranger'),
        node.kubectl(['get', `--raw=/api/v1/nodes/${node.name}/proxy/stats/summary`]),
      ]);
      t.match(why.stdout, /its containerd shim on node \S+ does not answer/);
      const measured = JSON.parse(summary).pods.map(({ podRef }) => podRef.name);
      t.ok(measured.includes('neighbour') && !measured.includes('stranger'), 'other pods have their metrics meanwhile');

      await running('other/stranger', 2);
      t.equal(await journalOf('other/stranger', 5), 'start stop start stop start');
      await hasEvent('other/stranger', 'ShimStuck', stuck.shim);
      t.strictSame(await running('default/neighbour'), neighbour);
    });
  });

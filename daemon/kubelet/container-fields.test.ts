import { createServer } from 'node:net';
import t from 'tap';
import { configmaps, pods } from '../apimachinery/types/resources.ts';
import { listenOnLoopback } from '../lib/testing/listen.ts';
import { startHollowNode } from './testing/hollow-node.ts';

const node = await startHollowNode(t);

t.test('an ephemeral container is configured like any other', async (t) => {
  node.client.seed(configmaps, { metadata: { name: 'settings', namespace: 'default' }, data: { A: 'b' } });
  const { pod } = await node.run('debugged');
  const same = { command: ['sh'], args: ['-l'], workingDir: '/w', stdin: true, stdinOnce: true, tty: true };
  const ephemeralContainers = [
    {
      name: 'debug',
      image: 'app:v1',
      ...same,
      envFrom: [{ configMapRef: { name: 'settings' } }],
      terminationMessagePath: '/end',
      terminationMessagePolicy: 'FallbackToLogsOnError',
    },
    { name: 'absent', image: 'other:v1', imagePullPolicy: 'Never' },
    { name: 'device', image: 'app:v1', volumeDevices: [{ name: 'disk', devicePath: '/dev/disk' }] },
  ];
  await node.client.patch(pods, pod.metadata, { spec: { ephemeralContainers } }, { type: 'merge' });
  const { status } = await node.until(
    'debugged',
    ({ status }) => status?.ephemeralContainerStatuses?.[2]?.state?.waiting?.message,
  );
  t.match(status?.ephemeralContainerStatuses, [
    { state: { waiting: { reason: 'ErrImageNeverPull' } } },
    { name: 'debug', containerID: String },
    { state: { waiting: { message: 'cannot find volume "disk" to pass' } } },
  ]);
  const { config } = node.containerOf('debug')!;
  t.match(config, {
    ...same,
    annotations: { 'io.kubernetes.container.terminationMessagePolicy': 'FallbackToLogsOnError' },
  });
  t.ok(config.envs.some(({ key }) => key === 'A'));
  t.ok(config.mounts.some(({ containerPath }) => containerPath === '/end'));
});

t.test("a TCP probe goes to its host, and a hook's tcpSocket fails", async (t) => {
  const server = createServer((socket) => socket.resume().on('error', () => socket.destroy()));
  const port = await listenOnLoopback(server);
  t.teardown(() => server.close());
  const tcpSocket = { host: '127.0.0.1', port };
  await node.run('probed', {}, { readinessProbe: { tcpSocket, periodSeconds: 1 } });
  await node.until('probed', ({ status }) => status?.containerStatuses?.[0]?.ready);
  await node.create('hooked', {}, { lifecycle: { postStart: { tcpSocket } } });
  t.ok(await node.warning('hooked', 'FailedPostStartHook'));
});

t.test(
  'RestartAllContainers restarts a pod with restartPolicy Never, and keeps how its containers ended',
  async (t) => {
    const { run, runtime, until } = await startHollowNode(t);
    const restartPolicyRules = [{ action: 'RestartAllContainers', exitCodes: { operator: 'In', values: [42] } }];
    const initContainers = [{ name: 'sidecar', image: 'app:v1', restartPolicy: 'Always', restartPolicyRules }];
    await run('p', { restartPolicy: 'Never', initContainers });
    const restarting = ({ status }) => status.conditions.find(({ type }) => type === 'AllContainersRestarting')?.status;
    const stopped = until('p', ({ status }) => status.containerStatuses[0].state.terminated);
    const remove = runtime.removeContainer.bind(runtime);
    runtime.removeContainer = (id) => stopped.then(() => remove(id));
    runtime.exit(runtime.running('sidecar').id, 42);
    t.strictSame([restarting(await stopped), (await stopped).status.phase], ['True', 'Running']);

    const pod = await until('p', ({ status }) => status.containerStatuses[0].state.running);
    t.equal(restarting(pod), 'False');
    const statuses = [...pod.status.initContainerStatuses, ...pod.status.containerStatuses];
    t.strictSame(
      statuses.map(({ lastState }) => lastState.terminated?.exitCode),
      [42, 137],
    );
  },
);

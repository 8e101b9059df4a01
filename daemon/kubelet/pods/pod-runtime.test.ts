import t from 'tap';
import {
  hasStates,
  newestContainer,
  type PodRuntime,
  readPodRuntime,
  readySandbox,
  sandboxIps,
} from './pod-runtime.ts';

t.test('a reading has the listed states only if nothing was added, removed or changed', async (t) => {
  const reading = { sandboxes: [{ id: 's', state: 0 }], containers: [{ status: { id: 'c', state: 1 } }] };
  const has = (states: Record<string, number>) =>
    hasStates(reading as unknown as PodRuntime, new Map(Object.entries(states)));
  t.ok(has({ s: 0, c: 1 }));
  t.notOk(has({ s: 0, c: 2 }), 'the container has exited');
  t.notOk(has({ s: 1, c: 1 }), 'the sandbox has stopped');
  t.notOk(has({ s: 0 }), 'the container is gone');
  t.notOk(has({ s: 0, d: 1 }), 'another has its place');
  t.notOk(has({ s: 0, c: 1, d: 1 }), 'there is one more');
});

t.test('the last attempt is the newest, also if the clock was set back before it', async (t) => {
  const run = (id, attempt, createdAt, state) => ({ id, metadata: { name: 'web', attempt }, createdAt, state });
  const sandboxes = [run('before the reboot', 0, 9n, 1), run('after the reboot', 1, 1n, 0)];
  const containers = [run('exited', 3, 9n, 2), run('running', 4, 1n, 1)];
  const runtime = {
    listPodSandboxes: async () => sandboxes,
    listContainers: async () => containers,
    podSandboxStatus: async (id) => sandboxes.find((sandbox) => sandbox.id === id),
    containerStatus: async (id) => containers.find((container) => container.id === id),
  };
  const reading = await readPodRuntime(runtime, 'uid');
  t.equal(readySandbox(reading)?.id, 'after the reboot');
  t.equal(newestContainer(reading, 'web')?.status.id, 'running');
});

t.test('a pod has one address of each IP family, whatever its CNI plugin gives it', async (t) => {
  const additionalIps = ['10.0.0.2', 'fd00::1', 'fd00::2'].map((ip) => ({ ip }));
  const sandboxes = [{ state: 0, network: { ip: '10.0.0.1', additionalIps } }];
  t.strictSame(sandboxIps({ sandboxes, containers: [] }), ['10.0.0.1', 'fd00::1']);
});

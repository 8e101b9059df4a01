import assert from 'node:assert/strict';
import { pod } from '../../../../daemon/apimachinery/testing/objects.ts';
import { isRunning, signalProcess, statOf } from '../../../../daemon/lib/processes.ts';
import { journalWriter, processesOfContainer } from '../../../harness/shims.ts';
import { eventually } from '../../../harness/test-node.ts';
import { type Activity, onNode, type Turn } from './activity.ts';

const restartTimeoutMs = 120_000;

/** Signals the shim of three pods and that of a single pod, in a namespace that no other activity uses. */
async function signalShims(turn: Turn, signal: NodeJS.Signals, reason: string): Promise<void> {
  const { server, node } = turn;
  const namespace = turn.name;
  const kubectl = (...args: string[]): Promise<string> => server.kubectl(['-n', namespace, ...args]);
  const statusOf = async (name: string) =>
    JSON.parse(await kubectl('get', 'pod', name, '-o', 'json')).status.containerStatuses?.[0];
  const running = (name: string, restarts: number) =>
    eventually(
      `${name} runs after ${restarts} restarts`,
      async () => {
        const status = await statusOf(name);
        return status?.ready && status.restartCount >= restarts && processesOfContainer(node, status.containerID);
      },
      restartTimeoutMs,
      1000,
    );
  const start = async (name: string, container: object = {}) => {
    const volumes = [{ name: 'data', emptyDir: {} }];
    const fields = { volumes, terminationGracePeriodSeconds: 20, container: { ...journalWriter, ...container } };
    await server.apply(pod(name, onNode(turn, fields), { namespace }));
    return running(name, 0);
  };

  const oldProcesses = new Map<number, string | undefined>();
  await server.kubectl(['create', 'namespace', namespace]);
  try {
    await kubectl('wait', '--for=create', 'serviceaccount/default');
    const names = ['a', 'b', 'c', 'alone'];
    const withOwnShim = { readinessProbe: { exec: { command: ['true'] }, periodSeconds: 60, timeoutSeconds: 20 } };
    const before = await Promise.all(names.map((name) => start(name, name === 'alone' ? withOwnShim : {})));
    for (const { pid } of before) oldProcesses.set(pid, statOf(pid)?.startTime);
    for (const shim of new Set(before.map(({ shim }) => shim))) signalProcess(shim, signal);

    const [late] = await Promise.all([start('late'), ...names.map((name) => running(name, 1))]);
    assert.deepEqual(await running('late', 0), late, 'a new pod does not join the failed shim');
    // containerd 1 itself kills the containers of a dead shim, without their stop signal.
    const runtime = await kubectl('get', 'node', node.name, '-o=jsonpath={.status.nodeInfo.containerRuntimeVersion}');
    const isKilledAtOnce = signal === 'SIGKILL' && /^containerd:\/\/v?1\./.test(runtime);
    const journal = isKilledAtOnce ? 'start\nstart\n' : 'start\nstop\nstart\n';
    for (const [index, name] of names.entries()) {
      const { pid, shim } = before[index];
      assert.ok(!isRunning(pid) && !isRunning(shim), `the old process or shim of ${name} still runs`);
      assert.equal(await kubectl('exec', name, '--', 'cat', '/data/journal'), journal);
      // A kubelet writes its events one by one, so they lag on a busy machine.
      const selector = `--field-selector=involvedObject.name=${name},reason=${reason}`;
      const namesShim = async () => new RegExp(`process ${shim}\\b`).test(await kubectl('get', 'events', selector));
      await eventually(`the event ${reason} of ${name}`, namesShim, restartTimeoutMs, 1000);
    }
  } finally {
    // The harness does not find a process that has outlived its shim.
    for (const [pid, startTime] of oldProcesses)
      if (statOf(pid)?.startTime === startTime) signalProcess(pid, 'SIGKILL');
    await server.kubectl(['delete', 'namespace', namespace, '--wait=false']);
  }
}

export const shimFaults: Record<string, Activity> = {
  'stuck-shim': (turn) => signalShims(turn, 'SIGSTOP', 'ShimStuck'),
  'killed-shim': (turn) => signalShims(turn, 'SIGKILL', 'ShimDied'),
};

import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, unlinkSync, writeFileSync } from 'node:fs';
import { connect, createServer } from 'node:net';
import { join } from 'node:path';
import t from 'tap';
import { isMountPoint, unmountBelow } from '../../../daemon/host/mount-table.ts';
import { unpinSockets, whileSocketIsPinned } from '../../../daemon/kubelet/runtime/containerd/shims/pin-socket.ts';
import { temporaryDirectory } from '../../../daemon/lib/testing/temporary-directory.ts';
import { requireRoot } from '../../harness/test-node.ts';

requireRoot();

async function listeningShim(t) {
  const directory = temporaryDirectory(t);
  const address = join(directory, 'shim');
  const server = createServer((socket) => socket.end('here')).listen(address);
  t.teardown(async () => {
    await unmountBelow(directory);
    server.close();
  });
  await once(server, 'listening');
  return { directory, address };
}

t.test('a socket answers, but cannot be deleted, until the last sandbox has joined', async (t) => {
  const { address } = await listeningShim(t);
  await whileSocketIsPinned(address, async () => {
    const failedJoin = whileSocketIsPinned(address, () => Promise.reject(new Error('no sandbox')));
    await t.rejects(failedJoin, /no sandbox/);
    t.throws(() => unlinkSync(address), { code: 'EBUSY' });
    t.equal((await connect(address).toArray()).join(''), 'here');
  });
  t.doesNotThrow(() => unlinkSync(address));
});

t.test("the pin of a killed balsad is removed, but not from another containerd's shim", async (t) => {
  const [ours, foreign] = [await listeningShim(t), await listeningShim(t)];
  const bundle = join(ours.directory, 'state/io.containerd.runtime.v2.task/k8s.io/sandbox');
  mkdirSync(bundle, { recursive: true });
  writeFileSync(join(bundle, 'address'), `unix://${ours.address}`);
  for (const { address } of [ours, foreign]) execFileSync('mount', ['--bind', address, address]);

  await unpinSockets(join(ours.directory, 'containerd.sock'));
  t.notOk(await isMountPoint(ours.address));
  t.ok(await isMountPoint(foreign.address));
});

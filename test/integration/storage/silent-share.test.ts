// The unmount of a share whose server is silent, without a node. test/stacks/dead-nfs-server.test.ts has real NFS.
import { execFileSync } from 'node:child_process';
import { closeSync, constants, openSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { isMountPoint, unmountBelow } from '../../../daemon/host/mount-table.ts';
import { flushShares, unmountShare } from '../../../daemon/kubelet/volumes/nfs-unmount.ts';
import { isolatedFiles, O_PATH } from '../../../daemon/lib/isolated-files/isolated-files.ts';
import { mountShare } from '../../harness/share.ts';
import { requireRoot } from '../../harness/test-node.ts';

requireRoot();
const timeoutMs = 100;

await t.test('only the last mount of a silent share is forced', async (t) => {
  const root = t.testdir({ second: {}, third: {} });
  const [first, second, third] = [join(root, 'first'), join(root, 'second'), join(root, 'third')];
  const share = await mountShare(first);
  t.teardown(share.remove);
  for (const path of [second, third]) execFileSync('mount', ['--bind', first, path]);
  const statfs = (path: string): Promise<unknown> => isolatedFiles(root, { timeoutMs: 60_000 }).statfs(path);

  const held = openSync(third, O_PATH | constants.O_DIRECTORY);
  t.teardown(() => closeSync(held));
  await t.rejects(unmountShare(third), /busy/, 'a share that answers is not taken from a process that uses it');

  await share.freeze();
  await t.rejects(unmountShare(third, AbortSignal.abort(new Error('stopping'))), /stopping/);
  await unmountShare(third, undefined, timeoutMs);
  t.equal(await isMountPoint(third), false);
  await share.thaw();
  await t.resolves(statfs(first), 'the other mounts work when the server is back');

  await share.freeze();
  const pending = statfs(`/proc/${process.pid}/fd/${held}`).then(() => 'answered', String);
  await Promise.all([first, second].map((path) => unmountShare(path, undefined, timeoutMs)));
  t.match(await pending, /ECONNABORTED|ENOTCONN/, 'no request outlives the last mount');
});

await t.test('a pod that could write waits for a silent share, and one that only reads does not', async (t) => {
  const root = t.testdir({ reader: { data: {} } });
  const [writer, reader] = [join(root, 'writer'), join(root, 'reader')];
  const share = await mountShare(join(writer, 'data'));
  execFileSync('mount', ['--bind', '-o', 'ro', join(writer, 'data'), join(reader, 'data')]);
  t.teardown(() => share.remove().then(() => unmountBelow(reader)));

  await share.freeze();
  await t.rejects(flushShares(writer, undefined, timeoutMs), /does not respond.*--force/);
  await t.resolves(flushShares(reader, undefined, timeoutMs));
  await share.thaw();
  await t.resolves(flushShares(writer));
});

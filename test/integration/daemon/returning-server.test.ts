// A server returns, and its store cannot catch up. It asks the other servers before it starts pods from its checkpoint.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { eventuallyWithin } from '../../../daemon/lib/testing/eventually.ts';
import { openCheckpoint } from '../../../daemon/offline/checkpoint-client.ts';
import { demoPod, shell } from '../../harness/manifests.ts';
import { cutPower } from '../../harness/reboot.ts';
import { createTestNodes, requireRoot } from '../../harness/test-node.ts';

requireRoot();
t.setTimeout(900_000);

// The first server is the one that returns, because it has no membership file that names the others.
const [first, second, third] = createTestNodes(t, 3);
const within = eventuallyWithin(120_000);
const starts = join(first.directory, 'starts');
const startsOf = (name: string) => readFileSync(join(starts, name), 'utf8');
const countingPod = (name: string) =>
  demoPod(name, {
    automountServiceAccountToken: false,
    volumes: [{ name: 'starts', hostPath: { path: starts, type: 'DirectoryOrCreate' } }],
    ...shell(`echo -n x >>/starts/${name}; exec sleep 9999`, {
      volumeMounts: [{ name: 'starts', mountPath: '/starts' }],
    }),
  });

await t.test('only the pods that the cluster still has start', async (t) => {
  await first.start();
  const token = await first.createToken('server');
  for (const server of [second, third]) {
    server.configure('--role=server', `--join=${first.namespace.address}`, `--token=${token}`);
    await server.start();
  }
  await first.apply(countingPod('deleted'), countingPod('kept'));
  await within('the checkpoint has both pods', async () => {
    const { ownPods } = await openCheckpoint(first.dataDir, first.name);
    return ownPods.filter(({ status }) => status?.phase === 'Running').length === 2;
  });
  await first.stop();
  await cutPower(first);
  await within('the pod is deleted', () => second.kubectl(['delete', 'pod', 'deleted', '--force']));

  const dropRaft = 'type filter hook output priority 0; tcp dport 2380 drop; tcp sport 2380 drop;';
  await first.namespace.exec(['nft', `table inet slow { chain output { ${dropRaft} }; }`]);
  const ready = first.start(600_000);
  // It is awaited below; a failure before that must not hide the one that caused it.
  ready.catch(() => undefined);
  await within('the kept pod starts', () => startsOf('kept') === 'xx');
  t.match(readFileSync(first.log, 'utf8'), /"default\/deleted"\].*no longer on this node/);

  await first.namespace.exec(['nft', 'delete table inet slow']);
  await ready;
  t.equal(startsOf('deleted'), 'x');
});

import { existsSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { builtPrograms, createTestNodesOf, eventually, requireRoot, type TestNode } from '../../harness/test-node.ts';

/** Raft has a thread of its own: whatever the thread that serves the API does, heartbeats and votes go out. */
requireRoot();
t.setTimeout(300_000);
t.jobs = 1;

/** Milliseconds. A follower stands for election after one to two seconds of silence. */
const stallTime = 6000;

const [node, ...balsad] = builtPrograms.balsad as [string, ...string[]];
const stall = `--import=${join(import.meta.dirname, 'stall.mjs')}`;
const programs = { ...builtPrograms, balsad: [node, stall, ...balsad] };
const servers = createTestNodesOf(t, programs, 3) as [TestNode, TestNode, TestNode];
const [leader, follower, asked] = servers;

interface Status {
  readonly store: { readonly raftTerm: string };
  readonly members: readonly { readonly name: string; readonly isLeader: boolean }[];
}

async function leadership(): Promise<{ term: number; leader: string | undefined }> {
  const { stdout, stderr } = await asked.balsactl('status', '-o', 'json');
  if (stdout === '') throw new Error(stderr);
  const { store, members } = JSON.parse(stdout) as Status;
  return { term: Number(store.raftTerm), leader: members.find(({ isLeader }) => isLeader)?.name };
}

const markOf = (server: TestNode): string => join(server.directory, 'stalled');
const answers = async (server: TestNode): Promise<boolean> =>
  (await server.tryKubectl(['get', '--raw=/livez', '--request-timeout=1s'])).code === 0;

await t.test('three servers, of which the first leads', async (t) => {
  await leader.start();
  const token = await leader.createToken('server');
  for (const server of [follower, asked])
    await server.start(90_000, [`--join=${leader.namespace.address}`, `--token=${token}`, '--role=server,agent']);
  t.equal((await leadership()).leader, leader.name);
});

for (const stalled of [[leader], [leader, follower]])
  await t.test(`the API of ${stalled.length} of them stands still, and the store goes on`, async (t) => {
    const before = await leadership();
    for (const server of stalled) process.kill(server.pid, 'SIGUSR2');
    await eventually('they are stalled', async () => stalled.map(markOf).every(existsSync));

    const names: string[] = [];
    for (const end = Date.now() + stallTime; Date.now() < end;) {
      const name = `beside-${stalled.length}-${names.length}`;
      await asked.kubectl(['create', 'configmap', name]);
      // A read, too, needs the leader and a majority.
      await asked.kubectl(['get', 'configmap', name]);
      names.push(name);
    }
    for (const server of stalled) t.notOk(await answers(server), 'it was stalled all the time');

    for (const server of stalled) rmSync(markOf(server));
    for (const server of stalled) await server.kubectl(['get', 'configmap', ...names]);
    t.same(await leadership(), before, 'there was no election');
  });

await t.test('when all threads of the leader stand still, there is an election', async (t) => {
  const before = await leadership();
  process.kill(leader.pid, 'SIGSTOP');
  await eventually('a write', () =>
    asked
      .kubectl(['create', 'configmap', 'under-another', '--request-timeout=2s'])
      .catch((error: Error) => error.message.includes('already exists')),
  );
  process.kill(leader.pid, 'SIGCONT');
  t.ok((await leadership()).term > before.term);
});

import { spawn } from 'node:child_process';
import { join } from 'node:path';
import t, { type Test } from 'tap';
import { createLogger } from '../../../daemon/lib/logger.ts';
import { startEmbeddedStore } from '../../../daemon/store/embedded/embedded.ts';
import { ExternalStore } from '../../../daemon/store/external/external.ts';
import { restoreStore } from '../../../daemon/store/snapshot/restore.ts';
import { snapshotStatus } from '../../../daemon/store/snapshot/snapshot-file.ts';
import { runCommand } from '../../harness/commands.ts';
import { startDebianCluster, startDebianEtcd } from '../../harness/debian-etcd.ts';
import { eventually } from '../../harness/test-node.ts';
import { startBesideEtcd } from './beside-etcd.ts';
import { freePlaces, startBalsaCluster } from './members.ts';

// Debian's etcdctl 3.4 with the same commands against Balsa's store and against Debian's etcd: it must say the same.

t.setTimeout(600_000);
const { balsa, etcd, directory } = await startBesideEtcd(t);

/** One of the two, and what its answers have named: `$lease` in a command is what that side has called it. */
interface Side {
  readonly endpoint: string;
  readonly names: Map<string, string>;
  /** What it says of its members comes in the order of their ids, which it has chosen itself. */
  readonly several?: boolean;
}
const sides: readonly Side[] = [`127.0.0.1:${balsa.clientAddress?.port}`, etcd.endpoint].map((endpoint) => ({
  endpoint,
  names: new Map(),
}));

/** The client's own limits are for a machine that has nothing else to do. */
const environmentOf = ({ endpoint }: Side): NodeJS.ProcessEnv => ({
  ...process.env,
  ETCDCTL_API: '3',
  ETCDCTL_ENDPOINTS: endpoint,
  ETCDCTL_COMMAND_TIMEOUT: '60s',
  ETCDCTL_DIAL_TIMEOUT: '60s',
});

interface Outcome {
  readonly code: number;
  readonly stdout: string;
  /** The last line; what comes before is the client's own log. */
  readonly stderr: string;
}

async function run(side: Side, command: string, input: string): Promise<Outcome> {
  const args = command
    .split(' ')
    .map((word) => word.replace(/\$(\w+)/g, (_, name: string) => side.names.get(name) ?? ''))
    .map((word) => (word === "''" ? '' : word));
  const result = await runCommand('etcdctl', args, { input, env: environmentOf(side), timeout: 60_000 });
  return { ...result, stderr: result.stderr.trim().split('\n').at(-1) ?? '' };
}

/** What may differ: who answers, and how long it took. */
function withoutNames(text: string, side: Side): string {
  const result = withoutNamesInOrder(text, side);
  return side.several
    ? result
        .replace(/m\d_client is healthy/g, 'member is healthy')
        .split(/[\n,"]/)
        .sort()
        .join('\n')
    : result;
}

function withoutNamesInOrder(text: string, side: Side): string {
  return [...side.names]
    .filter(([, value]) => value.length > 8)
    .reduce((result, [name, value]) => result.replaceAll(value, `$${name}`), text)
    .replaceAll(side.endpoint, 'ENDPOINT')
    .replace(/"(cluster_id|member_id|raft_term)":\d+/g, '"$1":N')
    .replace(/"(ClusterID|MemberID|RaftTerm)" : \d+/g, '"$1" : N')
    .replace(/lease [0-9a-f]{16} granted/g, 'lease ID granted')
    .replace(/"Lease" : [1-9]\d+/g, '"Lease" : ID')
    .replace(/"took":"[^"]*"/g, '"took":"T"')
    .replace(/remaining\(\d+s\)/g, 'remaining(Ns)')
    .replace(/Member +/g, 'Member ')
    .replace(/cluster +[0-9a-f]{8,16}/g, 'cluster ID')
    .replace(/transferred from \S+/g, 'transferred from ID')
    .replace(/took = [\d.µm]+s/g, 'took = T')
    .replace(/\{"level".*"error":"(.*)"\}/, '$1');
}

type Step =
  | string
  | {
      readonly command: string;
      /** What is typed into it. */
      readonly input?: string;
      /** The name that what a pattern finds in its output is given. */
      readonly names?: Record<string, RegExp>;
      /** It is repeated until it says this. */
      readonly until?: RegExp;
    };

async function same(t: Test, steps: readonly Step[], of: readonly Side[] = sides): Promise<void> {
  for (const step of steps) {
    const { command, input = '', names = {}, until } = typeof step === 'string' ? { command: step } : step;
    const [ours, theirs] = await Promise.all(
      of.map(async (side) => {
        const outcome = await eventually(command, async () => {
          const said = await run(side, command, input);
          return (until === undefined || until.test(said.stdout + said.stderr)) && said;
        });
        for (const [name, pattern] of Object.entries(names)) {
          const found = pattern.exec(outcome.stdout)?.[1];
          if (found !== undefined) side.names.set(name, found);
        }
        return {
          code: outcome.code,
          stdout: withoutNames(outcome.stdout, side),
          stderr: withoutNames(outcome.stderr, side),
        };
      }),
    );
    t.same(ours, theirs, command);
  }
}

t.test('keys', (t) =>
  same(t, [
    'get a',
    'put a 1',
    'put b 2',
    'put a/1 x',
    'put a/2 y',
    'put a 3 --prev-kv',
    'put a 4 --prev-kv -w json',
    'put c v -w fields',
    { command: 'put from-stdin', input: 'many\nlines' },
    'get from-stdin',
    "get '' --from-key",
    'get a b -w json',
    'get a/ --prefix',
    'get a/ --prefix --keys-only',
    'get a/ --prefix -w fields',
    'get a/ --prefix --limit=1 -w json',
    'get a/ --prefix --limit=1 -w fields',
    'get a --hex',
    "get '' --prefix --order=DESCEND --sort-by=KEY --keys-only",
    "get '' --prefix --order=ASCEND --sort-by=MODIFY",
    "get '' --prefix --order=DESCEND --sort-by=VERSION -w json",
    "get '' --prefix --order=ASCEND --sort-by=VALUE",
    "get '' --prefix --order=DESCEND --sort-by=CREATE --limit=2",
    "get '' --prefix --sort-by=MODIFY --limit=3 -w json",
    'get a --rev=2 --print-value-only',
    'get a --rev=99',
    'get a --rev=-1',
    'get a --consistency=s -w json',
    'get b a',
    'get nothing -w json',
    "put '' x",
    'put a --ignore-value --prev-kv',
    'put a x --ignore-value',
    'put new --ignore-value',
    'put new x --ignore-lease',
    'put a 5 --ignore-lease -w json',
    'put a 5 --lease=123',
    'del a/ --prefix --prev-kv',
    'del nothing',
    'del a b --prev-kv -w json',
    'del c -w fields',
    'get c -w json',
    "del '' --from-key --prev-kv",
    "get '' --prefix -w json",
    'put again 1 -w json',
  ]),
);

t.test('transactions', (t) =>
  same(t, [
    'put k v',
    { command: 'txn', input: 'value("k") = "v"\n\nput k w\nget k\n\nput k no\n\n' },
    { command: 'txn', input: 'value("k") = "v"\n\nput k w\n\nget k\ndel k\n\n' },
    { command: 'txn -i', input: 'ver("k") = "0"\n\nput k first\n\nget k\n\n' },
    { command: 'txn -w json', input: 'c("k") > "0"\n\nput a 1\nput b 2\ndel c\nget a b\n\nget x\n\n' },
    {
      command: 'txn -w json',
      input: 'mod("k") < "100"\ncreate("none") = "0"\n\nget a z --limit=1\ndel a z --prev-kv\n\n\n',
    },
    { command: 'txn -w fields', input: 'lease("k") = "0"\n\nput k v --prev-kv\n\n\n' },
    { command: 'txn', input: '\nput k 1\nput k 2\n\n\n' },
    { command: 'txn', input: '\nput k 1\ndel a z\n\n\n' },
    { command: 'txn', input: '\ndel a z\ndel a z\n\n\n' },
    { command: 'txn', input: '\nput k 1 --lease=77\n\n\n' },
    { command: 'txn', input: '\nget k --rev=1000\n\n\n' },
    { command: 'txn', input: '\n\n\n' },
    { command: 'txn -w json', input: '\n\n\n' },
    { command: 'txn', input: '\nput missing --ignore-value\n\n\n' },
    'get k -w json',
  ]),
);

// Before there are leases, which each side names as it likes: the checksum is of their names, too.
t.test('history, and what is left of it', (t) =>
  same(t, [
    "del '' --prefix",
    'put h 1',
    'put h 2',
    'put g 1',
    'endpoint hashkv',
    'endpoint hashkv --rev=5',
    'endpoint hashkv --rev=1000',
    'get h -w json',
    { command: 'put h 3 -w json', names: { revision: /"revision":(\d+)/ } },
    'del g',
    'compaction $revision --physical',
    'compaction $revision',
    'compaction 5000',
    'get h --rev=$revision',
    'get h --rev=3',
    'endpoint hashkv',
    'put h 4',
    'del h',
    'endpoint hashkv',
    'endpoint hashkv --rev=3',
    'watch h --rev=3',
  ]),
);

t.test('leases', (t) =>
  same(t, [
    'lease list',
    { command: 'lease grant 100', names: { lease: /lease (\w+) granted/ } },
    'lease grant 10000000000',
    'put leased v --lease=$lease',
    'put leased w --ignore-lease',
    'get leased -w fields',
    'lease list',
    'lease timetolive $lease',
    'lease timetolive $lease --keys',
    'lease keep-alive --once $lease',
    'put leased v',
    'lease timetolive $lease --keys',
    'lease revoke $lease',
    'lease revoke $lease',
    'lease keep-alive --once $lease',
    'lease timetolive $lease',
    "get '' --prefix -w json",
    // These are over within seconds: nothing that comes after may ask which there are.
    'lease grant 0',
    'lease grant -- -5',
  ]),
);

t.test('maintenance', (t) =>
  same(t, [
    'alarm list',
    'alarm disarm',
    'defrag',
    'endpoint health',
    'endpoint health -w json',
    'member promote 123',
    'member remove 123',
    'member update 123 --peer-urls=http://127.0.0.1:1',
    'member add two --peer-urls=nonsense',
    'move-leader 123',
  ]),
);

t.test('users and roles', (t) =>
  same(t, [
    'put c v',
    'auth enable',
    'auth disable',
    'user add root:secret',
    'user add root:secret',
    'user add :x',
    { command: 'user add --interactive=false bob', input: 'word\n' },
    'user list',
    'role add root',
    'role add reader',
    'role add reader',
    "role add ''",
    'role list',
    'user grant-role root root',
    'user grant-role bob nobody',
    'user grant-role nobody reader',
    'user grant-role bob reader',
    'user grant-role bob reader',
    'role grant-permission reader read c d',
    'role grant-permission reader write w/ --prefix',
    'role grant-permission reader readwrite x',
    'role grant-permission reader read z --from-key',
    'role grant-permission reader read d c',
    'role grant-permission nobody read c',
    'role grant-permission reader nothing c',
    'role get reader',
    'role get reader -w json',
    'role get nobody',
    'user get bob',
    'user get bob --detail',
    'user get nobody',
    'role revoke-permission reader x',
    'role revoke-permission reader x',
    'user revoke-role bob nobody',
    'auth enable',
    'get c',
    'put c v',
    '--user=bob:word get c',
    '--user=bob:word get c cc',
    '--user=bob:word get c e',
    '--user=bob:word put c x',
    '--user=bob:word put w/1 x',
    '--user=bob:word put w/1 x --prev-kv',
    '--user=bob:word del w/ --prefix',
    "--user=bob:word get '' --from-key",
    '--user=bob:wrong get c',
    '--user=nobody:wrong get c',
    '--user=bob:word user list',
    '--user=bob:word user get bob',
    '--user=bob:word user get root',
    '--user=bob:word role get reader',
    '--user=bob:word role get root',
    '--user=bob:word role list',
    '--user=bob:word watch w/ --prefix',
    '--user=bob:word lease grant 100',
    '--user=bob:word compaction 1',
    '--user=root:secret user list',
    '--user=root:secret get c',
    '--user=root:secret user delete root',
    '--user=root:secret role delete root',
    '--user=root:secret user revoke-role root root',
    { command: '--user=root:secret user passwd bob --interactive=false', input: 'new\n' },
    '--user=bob:word get c',
    '--user=bob:new get c',
    '--user=root:secret role delete reader',
    '--user=root:secret user get bob',
    '--user=bob:new get c',
    '--user=root:secret auth disable',
    'user delete bob',
    'user delete bob',
    'get c -w json',
  ]),
);

/** Starts a command that goes on by itself, and says what it has printed up to `last`: how much comes along with that is chance. */
async function printed(side: Side, command: string, input: string, last: string): Promise<string> {
  const child = spawn('etcdctl', command.split(' '), {
    env: environmentOf(side),
    stdio: ['pipe', 'pipe', 'ignore'],
  });
  const closed = new Promise((resolve) => child.once('close', resolve));
  child.stdin.write(input);
  let said = '';
  for await (const chunk of child.stdout) {
    said += chunk;
    if (said.includes(last)) break;
  }
  child.kill('SIGINT');
  // A lock or an election deletes its key as it ends.
  await closed;
  return withoutNames(said.slice(0, said.indexOf(last) + last.length), side);
}

t.test('forms of output', async (t) => {
  const commands = [
    'put f 1',
    'get f',
    'txn',
    'del f --prev-kv',
    'lease timetolive 5',
    'user list',
    'role add form',
    'role grant-permission form read a',
    'role get form',
    'role delete form',
    'compaction 2',
  ];
  const input = 'ver("f") = "0"\n\nput f 1\nget f\ndel g\n\n\n';
  const steps = ['simple', 'fields', 'table'].flatMap((form) => commands.map((each) => `${each} -w ${form}`));
  await same(
    t,
    steps.map((command) => ({ command, input })),
  );
});

t.test('a mirror, each of the other', async (t) => {
  const everywhere = async (command: string) => Promise.all(sides.map((side) => run(side, command, '')));
  await everywhere('put from/1 a');
  const mirrors = sides.map((side, index) => {
    const other = sides[1 - index]!.endpoint;
    const args = ['make-mirror', '--prefix=from/', '--dest-prefix=to/', other];
    return spawn('etcdctl', args, { env: environmentOf(side), stdio: 'ignore' });
  });
  const mirrored = async (keys: string) => {
    for (const side of sides)
      await eventually('the mirror', async () => (await run(side, 'get to/ --prefix', '')).stdout === keys);
  };
  // A mirror that started after the deletion would write less, and the revisions of the sides would differ from here on.
  await mirrored('to/1\na\n');
  await everywhere('put from/2 b');
  await everywhere('del from/1');
  await mirrored('to/2\nb\n');
  for (const mirror of mirrors) mirror.kill();
  t.pass('holds what the original does');
});

t.test('commands that go on until they are told to end', async (t) => {
  const prepare = ["del '' --prefix", 'put w/1 a', 'put w/1 b', 'put w/2 c', 'del w/1', 'put last x'];
  await same(t, [{ command: 'put start x -w json', names: { revision: /"revision":(\d+)/ } }, ...prepare]);
  const from = `--rev=${sides[0]!.names.get('revision')}`;
  const commands: [command: string, input: string, last: string][] = [
    [`watch --prefix w/ ${from}`, '', 'DELETE\nw/1\n'],
    [`watch --prefix w/ ${from} --prev-kv`, '', 'DELETE\nw/1\nb\nw/1'],
    [`watch w/1 w/3 ${from} -w json`, '', '"type":1'],
    [`watch w/2 ${from} -- echo changed`, '', 'changed'],
    ['watch -i', `watch w/2 ${from} --prev-kv\n`, 'w/2\nc\n'],
    ['lock resource echo held', '', 'held'],
    ['elect boss me', '', 'me\n'],
  ];
  for (const [command, input, last] of commands) {
    const [ours, theirs] = await Promise.all(sides.map((side) => printed(side, command, input, last)));
    // Sessions are named after their leases, which are random and printed without leading zeros.
    const anonymous = (text?: string) => text?.replace(/^(resource|boss)\/[0-9a-f]+$/gm, '$1/LEASE');
    t.equal(anonymous(ours), anonymous(theirs), command);
  }
});

t.test('snapshots go both ways', async (t) => {
  const [ours, theirs] = sides as [Side, Side];
  const everything = { key: Buffer.of(0), rangeEnd: Buffer.of(0) } as const;
  const logger = createLogger('test', 'error');
  await same(t, [
    'user add alice:word',
    'role add reader',
    'role grant-permission reader read s1 s2',
    'user grant-role alice reader',
    'auth enable',
  ]);
  const saveAndLook = async (side: Side, file: string) => {
    t.equal((await run(side, `--user=root:secret snapshot save ${file}`, '')).code, 0);
    const { stdout, stderr } = await run(side, `snapshot status ${file} -w json`, '');
    t.equal(stderr, '');
    const { hash, revision, totalKey, totalSize } = JSON.parse(stdout) as Record<string, number>;
    t.same(await snapshotStatus(file), { hash, revision, totalKeys: totalKey, totalSize }, 'the same as etcdctl finds');
  };
  /** Users may do what they could before. In the end everybody may do everything. */
  const sameUsers = async (restored: Side, original: Side) => {
    const commands = ['get s1', '--user=alice:word get s1', '--user=alice:word put s1 x', '--user=alice:wrong get s1'];
    for (const command of [...commands, '--user=root:secret user list', '--user=root:secret auth disable']) {
      const [now, before] = await Promise.all([restored, original].map((side) => run(side, command, '')));
      const what = (outcome?: Outcome) => [
        outcome?.code,
        outcome?.stdout,
        withoutNames(outcome?.stderr ?? '', restored),
      ];
      t.same(what(now), what(before), `${command}, restored`);
    }
  };
  // Of all sizes, a few of them larger than a page of the file.
  const { store } = balsa;
  const value = (index: number) => Buffer.alloc(index % 100 === 0 ? 10_000 : 50, `${index}`);
  for (let at = 0; at < 2000; at += 200) {
    const put = (index: number) => store.put({ key: Buffer.from(`s${index % 1500}`), value: value(index) });
    await Promise.all(Array.from({ length: 200 }, (_, index) => put(at + index)));
  }
  await store.leaseGrant(1000, 7n);
  await store.put({ key: Buffer.from('leased'), value: value(1), lease: 7n });
  await store.deleteRange({ key: Buffer.from('s1'), rangeEnd: Buffer.from('s2') });

  const fromBalsa = join(directory, 'of-balsa');
  await saveAndLook(ours, fromBalsa);
  const data = join(directory, 'etcd-data');
  t.equal((await run(theirs, `snapshot restore ${fromBalsa} --data-dir=${data}`, '')).code, 0);
  const restored = await startDebianEtcd(data);
  await sameUsers({ endpoint: restored.endpoint, names: new Map() }, ours);
  const reader = new ExternalStore({ endpoints: [restored.endpoint], logger });
  const { kvs } = await store.range(everything);
  t.same((await reader.range(everything)).kvs, kvs, 'an etcd goes on with what Balsa held');
  t.ok((await reader.leases()).includes(7n));
  await reader.stop();
  await restored.stop();

  const fromEtcd = join(directory, 'of-etcd');
  await saveAndLook(theirs, fromEtcd);
  const dataDir = join(directory, 'restored');
  await restoreStore({ snapshot: fromEtcd, dataDir, nodeName: 'one', members: [{ name: 'one', peerUrls: [] }] });
  const clientListen = { host: '127.0.0.1', port: 0 };
  const second = await startEmbeddedStore({ dataDir, nodeName: 'one', autoCompaction: 0, clientListen, logger });
  await sameUsers({ endpoint: `127.0.0.1:${second.clientAddress?.port}`, names: new Map() }, theirs);
  const source = new ExternalStore({ endpoints: [theirs.endpoint], logger });
  t.same(await second.store.range(everything), await source.range(everything), 'Balsa goes on with what an etcd held');
  const put = { key: Buffer.from('more'), value: Buffer.from('') };
  t.equal((await second.store.put(put)).revision, (await source.put(put)).revision);
  await source.stop();
  await second.stop();
});

/** The places of three members and of one that could join them, with names for all that differs between the sides. */
async function placesOfThree() {
  const places = await freePlaces(4);
  const joining = places.pop()!;
  const names = new Map([['joining', joining.peer]]);
  for (const { name, endpoint, peer } of places) names.set(`${name}_client`, endpoint).set(`${name}_peer`, peer);
  const endpoint = places.map((place) => place.endpoint).join();
  return { places, side: { endpoint, names, several: true } satisfies Side };
}

t.test('members of a cluster of three', async (t) => {
  const [own, other] = [await placesOfThree(), await placesOfThree()];
  const running = await Promise.all([startBalsaCluster(directory, own.places), startDebianCluster(other.places)]);
  t.teardown(() => Promise.all(running.flat().map((member) => member.stop())));
  await same(
    t,
    [
      {
        command: 'member list',
        until: /(.*started.*http.*http.*\n){3}/,
        names: { m0: /(\w+), started, m0/, m1: /(\w+), started, m1/, m2: /(\w+), started, m2/ },
      },
      'put key value',
      'endpoint health --cluster',
      { command: 'endpoint hashkv --cluster', until: /(, \d+\n).*\1.*\1/s },
      'defrag --cluster',
      { command: 'move-leader $m0', until: /transferred/ },
      { command: 'move-leader $m1', until: /transferred/ },
      { command: 'move-leader 1234', until: /transferee/ },
      { command: 'member promote $m0', until: /a learner/ },
      { command: 'member add new --peer-urls=http://$joining', until: /added/, names: { new: /Member +(\w+) added/ } },
      // Each member answers with what it knows itself, which may be a moment behind.
      { command: 'member list', until: /unstarted/ },
      { command: 'member add another --peer-urls=http://127.0.0.1:1', until: /unhealthy/ },
      { command: 'member add another --learner --peer-urls=http://127.0.0.1:1', until: /unhealthy/ },
      'member promote $new',
      'member update $new --peer-urls=http://$m0_peer',
      'member update $new --peer-urls=http://127.0.0.1:1',
      { command: 'member remove $new', until: /removed/ },
      'member remove $new',
      {
        command: 'member add new --learner --peer-urls=http://$joining',
        until: /added/,
        names: { new: /Member +(\w+) added/ },
      },
      'member add another --learner --peer-urls=http://$m0_peer',
      'member add another --learner --peer-urls=http://127.0.0.1:1',
      'member promote $new',
      { command: 'move-leader $new', until: /transferee/ },
      { command: 'member remove $new', until: /removed/ },
      { command: 'member list', until: /^(?!.*unstarted)/s },
    ],
    [own.side, other.side],
  );
});

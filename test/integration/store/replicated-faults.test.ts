import { type ChildProcess, execFileSync, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { readdirSync, rmSync, statSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { type Namespace, Switch } from '../../harness/namespace.ts';
import { sampleInCi } from '../../harness/short-form.ts';
import { mountTmpfs } from '../../harness/tmpfs.ts';
import { findNonLinearizable } from '../../rigs/simulation/linearizability.ts';
import type { Progress, Report } from './store-clients.ts';
import { flipBit, inFirstBlock, largest, middleOfRecords, recover, tables } from './store-files.ts';
import type { Joining } from './store-member.ts';

// Three members on hosts of their own, under load all the time: cut off from each other in every way, stopped, killed, with a disk that
// is full or has changed a bit. Clients on a fourth host reach all of them and see, whatever happens, one store that does one thing after the other.

t.setTimeout(900_000);
const program = (name: string) => join(import.meta.dirname, `${name}.ts`);
const network = new Switch(`faults${process.pid}`, '10.98.0');
const hosts = ['a', 'b', 'c'].map((name) => network.plug(`faults${process.pid}${name}`));
const clientHost = network.plug(`faults${process.pid}x`);
const addresses = hosts.map((host) => host.address).join();
/** Each member has a small disk of its own. */
const disks = hosts.map(() => mountTmpfs(t, 'size=128m'));

function start(host: Namespace, name: string, args: readonly string[], channel: 'ignore' | 'ipc'): ChildProcess {
  const [command, rest] = host.enter([process.execPath, ...process.execArgv, program(name), ...args]);
  return spawn(command, rest, { stdio: ['ignore', 'ignore', 'pipe', channel] });
}
/** What each member has said before it ended. */
const lastWords = hosts.map(() => '');
function startMember(member: number, joining?: Joining): ChildProcess {
  const args = [join(disks[member]!, 'store'), hosts[member]!.address, addresses];
  if (joining !== undefined) args.push(JSON.stringify(joining));
  const child = start(hosts[member]!, 'store-member', args, 'ignore');
  let said = '';
  child.stderr!.on('data', (words: Buffer) => {
    said += words;
    lastWords[member] = said;
  });
  return child;
}

const members = hosts.map((_, member) => startMember(member));
const clients = start(clientHost, 'store-clients', [addresses], 'ipc');
clients.stderr!.pipe(process.stderr);
t.teardown(() => {
  for (const host of [...hosts, clientHost]) host.destroy();
  network.destroy();
});

let progress: Progress = { type: 'progress', answered: 0, leader: undefined, healthy: [], watchedTo: [] };
const ended = once(clients, 'exit').then(() => {
  throw new Error('the clients have ended');
});
ended.catch(() => {
  // Whoever waits for them then is told.
});
const reported = new Promise<Report>((resolve) => {
  clients.on('message', (message: Progress | Report) => {
    if (message.type === 'progress') progress = message;
    else resolve(message);
  });
});

/** Waits for news of the clients that say so; the test's own time limit is the limit. */
async function until(condition: () => boolean): Promise<void> {
  do await Promise.race([once(clients, 'message'), ended]);
  while (!condition());
}

/** The clients get on: so many more answers from now. */
async function moreAnswers(count: number): Promise<void> {
  const before = progress.answered;
  await until(() => progress.answered >= before + count);
}

/** Drops everything that arrives at one member from the others given. */
function deafen(member: number, others: readonly number[]): void {
  const sources = others.map((other) => hosts[other]!.address).join(', ');
  const rules = `table ip partition { chain input { type filter hook input priority 0; ip saddr { ${sources} } drop; }; }`;
  execFileSync(...hosts[member]!.enter(['nft', rules]));
}

function heal(): void {
  for (const host of hosts) execFileSync(...host.enter(['nft', 'flush', 'ruleset']));
}

async function kill(member: number): Promise<void> {
  members[member]!.kill('SIGKILL');
  await once(members[member]!, 'exit');
}
const restart = (member: number, joining?: Joining) => {
  members[member] = startMember(member, joining);
};

/** `etcdctl` at the members given. */
const etcdctl = (at: readonly number[], args: readonly string[], input = ''): Promise<string> => {
  const endpoints = at.map((member) => `${hosts[member]!.address}:2379`).join();
  return clientHost.exec(['env', 'ETCDCTL_API=3', 'etcdctl', `--endpoints=${endpoints}`, ...args], { input });
};

/** The others take more than the member's reserve holds. It stays up, does not lead, and catches up once there is room. */
async function withFullDisk(member: number, other: number): Promise<void> {
  const filler = join(disks[member]!, 'filler');
  spawnSync('dd', ['if=/dev/zero', `of=${filler}`, 'bs=1M'], { stdio: 'ignore' });
  const large = 'x'.repeat(1024 * 1024);
  for (let written = 0; written < 8;) {
    await etcdctl([other], ['put', 'large'], large).then(
      () => written++,
      () => moreAnswers(1),
    );
  }
  await until(() => progress.leader !== undefined && progress.leader !== member);
  await t.rejects(etcdctl([member], ['put', 'large'], large), /disk is full/);
  await moreAnswers(20);
  rmSync(filler);
  t.equal(members[member]!.exitCode, null);
}

interface Member {
  readonly id: number;
  readonly name: string;
  readonly peerUrls: readonly string[];
}

/** The membership, once it is as wanted: until then the command is given, which may fail while the cluster gets over the fault. */
async function changeMembers(
  at: readonly number[],
  command: readonly string[],
  done: (members: readonly Member[]) => boolean,
): Promise<{ clusterId: string; members: readonly Member[] }> {
  for (;;) {
    const text = await etcdctl(at, ['member', 'list', '-w', 'json']).catch(() => undefined);
    if (text !== undefined) {
      const { members } = JSON.parse(text) as { members: { ID: number; name?: string; peerURLs: string[] }[] };
      const list = members.map(({ ID, name = '', peerURLs }) => ({ id: ID, name, peerUrls: peerURLs }));
      // Too large for a number of JavaScript's.
      if (done(list)) return { clusterId: /"cluster_id":(\d+)/.exec(text)![1]!, members: list };
      await etcdctl(at, command).catch(() => undefined);
    }
    await moreAnswers(1);
  }
}

/** The member's data is given up: another takes its place, at its address, with an empty disk. */
async function replace(member: number, others: readonly number[]): Promise<void> {
  const peerUrl = `http://${hosts[member]!.address}:2380`;
  const at = (members: readonly Member[]) => members.find(({ peerUrls }) => peerUrls.includes(peerUrl));
  const old = at((await changeMembers(others, [], () => true)).members)!.id;
  await changeMembers(others, ['member', 'remove', old.toString(16)], (list) => at(list) === undefined);
  for (const name of readdirSync(disks[member]!)) rmSync(join(disks[member]!, name), { recursive: true });
  const add = ['member', 'add', 'replacement', `--peer-urls=${peerUrl}`];
  // A member lists what it has applied, which may be the old one still.
  const after = await changeMembers(others, add, (list) => (at(list)?.id ?? old) !== old);
  restart(member, { ...after, memberId: at(after.members)!.id });
}

/** Waits until a member has ended by itself, for the reason given. */
async function endOf(member: number, reason: RegExp): Promise<void> {
  await once(members[member]!, 'close');
  if (!reason.test(lastWords[member]!)) throw new Error(`it should have told ${reason}: ${lastWords[member]}`);
}

/** Has a damaged member read all its revisions. A call that times out on a slow machine may not have reached it. */
async function hashUntilEnded(member: number): Promise<void> {
  while (members[member]!.exitCode === null && members[member]!.signalCode === null) {
    const hash = await etcdctl([member], ['endpoint', 'hashkv']).catch(() => undefined);
    if (hash !== undefined) throw new Error(`it should have refused: ${hash}`);
  }
}

/** Has a member write what its log holds into tables, if it has none: it does so when it starts. */
async function intoTables(member: number): Promise<void> {
  if (tables(join(disks[member]!, 'store')).length > 0) return;
  await kill(member);
  await until(() => !progress.healthy.includes(member));
  restart(member);
  await until(() => progress.healthy.length === 3 && progress.leader !== undefined);
}

/** Lets that member lead. */
async function letLead(member: number): Promise<void> {
  const { members } = await changeMembers([0, 1, 2], [], () => true);
  const { id } = members.find(({ peerUrls }) => peerUrls.includes(`http://${hosts[member]!.address}:2380`))!;
  while (progress.leader !== member) {
    await etcdctl([progress.leader ?? member], ['move-leader', id.toString(16)]).catch(() => undefined);
    await moreAnswers(1);
  }
}

/** What happens to the cluster while `leader` leads it; it must serve clients again before the fault is over. */
const faults: Record<string, (leader: number, others: readonly [number, number]) => Promise<void>> = {
  'the leader is cut off': async (leader, others) => {
    deafen(leader, others);
    for (const other of others) deafen(other, [leader]);
    await until(() => others.some((other) => other === progress.leader));
    await moreAnswers(100);
  },
  'the leader hears nobody': async (leader, others) => {
    deafen(leader, others);
    await until(() => others.some((other) => other === progress.leader));
    await moreAnswers(100);
  },
  'nobody hears the leader': async (leader, others) => {
    for (const other of others) deafen(other, [leader]);
    await until(() => others.some((other) => other === progress.leader));
    await moreAnswers(100);
  },
  'a follower is cut off': async (leader, [follower]) => {
    deafen(follower, [leader, 3 - leader - follower]);
    await moreAnswers(200);
  },
  'the leader and one follower do not reach each other, but the third reaches both': async (leader, [follower]) => {
    deafen(leader, [follower]);
    deafen(follower, [leader]);
    await moreAnswers(200);
  },
  'nobody reaches anybody': async () => {
    for (const member of [0, 1, 2]) deafen(member, [0, 1, 2].toSpliced(member, 1));
    await until(() => progress.healthy.length === 0);
  },
  'the leader is stopped, and goes on after another was elected': async (leader, others) => {
    members[leader]!.kill('SIGSTOP');
    await until(() => others.some((other) => other === progress.leader));
    members[leader]!.kill('SIGCONT');
  },
  'leaders are killed, one after the other': async (first) => {
    await kill(first);
    restart(first);
    // It may be back before the others have elected one of themselves, and lead again.
    await until(() => progress.leader !== undefined && progress.healthy.length === 3);
    const second = progress.leader!;
    await kill(second);
    restart(second);
  },
  'a bit of a follower’s log has changed': async (leader, [follower]) => {
    await kill(follower);
    const file = largest(join(disks[follower]!, 'store'), '.log');
    flipBit(file, middleOfRecords(file));
    restart(follower);
    // What RocksDB calls it depends on what had been flushed.
    await endOf(follower, /damaged/);
    await moreAnswers(100);
    await replace(follower, [leader, 3 - leader - follower]);
  },
  'the disk of a follower is full': (leader, [follower]) => withFullDisk(follower, leader),
  'the disk of the leader is full': (leader, [follower]) => withFullDisk(leader, follower),
  'a majority is killed at once': async (leader, [other]) => {
    await Promise.all([kill(leader), kill(other)]);
    for (const member of [leader, other]) restart(member);
  },
  'all are killed': async () => {
    await Promise.all([0, 1, 2].map(kill));
    for (const member of [0, 1, 2]) restart(member);
  },
  'a bit of a follower’s table has changed': async (leader, [follower]) => {
    await kill(follower);
    recover(join(disks[follower]!, 'store'));
    const file = largest(join(disks[follower]!, 'store'), '.sst');
    flipBit(file, Math.floor(statSync(file).size / 2));
    restart(follower);
    await endOf(follower, /cannot open the store .* it is damaged.*\.sst.*balsad rejoin <server> --token <token>/);
    await moreAnswers(100);
    await replace(follower, [leader, 3 - leader - follower]);
  },
  'a bit of each of the leader’s tables changes while it leads': async (leader, others) => {
    await intoTables(leader);
    // A watch that is behind would read the tables too, and be cancelled.
    const newest = Math.max(...progress.watchedTo);
    await until(() => progress.watchedTo[leader]! > newest);
    await letLead(leader);
    // No cache holds the oldest revisions, and the hash reads them.
    for (const file of tables(join(disks[leader]!, 'store'))) flipBit(file, inFirstBlock);
    const told =
      /^the store has failed: it is damaged \(block checksum mismatch.*\.sst.*balsad rejoin <server> --token <token>\n$/;
    await Promise.all([endOf(leader, told), hashUntilEnded(leader)]);
    await until(() => others.some((other) => other === progress.leader));
    await moreAnswers(100);
    await replace(leader, others);
  },
};

t.test('whatever happens to some members, clients see one consistent store', async (t) => {
  for (const [name, fault] of sampleInCi(Object.entries(faults), 2)) {
    await until(() => progress.healthy.length === 3 && progress.leader !== undefined);
    await moreAnswers(50);
    const leader = progress.leader!;
    const [one, other] = [0, 1, 2].filter((member) => member !== leader) as [number, number];
    const began = performance.now();
    await fault(leader, [one, other]);
    heal();
    await moreAnswers(50);
    t.comment(`${name}: ${Math.round(performance.now() - began)} ms`);
  }
  await until(() => progress.healthy.length === 3);
  clients.send('stop');
  const { operations, watched, revision } = await Promise.race([reported, ended]);
  const answered = operations.filter(({ completed }) => completed !== undefined).length;
  t.ok(answered > 1000, `${answered} of ${operations.length} operations were answered`);
  t.equal(findNonLinearizable(operations), undefined, 'some order of all operations explains every answer');
  t.equal(new Set(watched[0]).size, watched[0]!.length, `${watched[0]!.length} events, none twice`);
  for (const events of watched.slice(1)) t.same(events, watched[0], 'watches through each member tell the same');
  const hashes = await etcdctl([0, 1, 2], ['endpoint', 'hashkv', `--rev=${revision}`]);
  const lines = hashes.trim().split('\n');
  t.equal(new Set(lines.map((line) => line.split(', ')[1])).size, 1, 'all members hold the same');
});

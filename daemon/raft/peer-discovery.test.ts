import t from 'tap';
import { createLogger } from '../lib/logger.ts';
import { PeerDiscovery } from './peer-discovery.ts';

const url = (host: string): string => `https://${host}:2380`;

const memberAt = (id: number, host: string, locate, seeds: string[] = []) =>
  new PeerDiscovery({ id, url: url(host), seeds, locate, onChange() {}, logger: createLogger('test', 'silent') });

/** Members 1, 2 and 3 are recorded at a, b and c, and are at `hosts`. Returns where each finds the others after some searches. */
async function discover(hosts: readonly string[], seeds: Readonly<Record<number, string>> = {}): Promise<string[]> {
  const locate = async (at: string, own) => {
    const there = members[hosts.map(url).indexOf(at)];
    if (there === undefined) throw new Error('no route to host');
    return there.exchange(own);
  };
  const members: PeerDiscovery[] = hosts.map((host, index) => {
    const id = index + 1;
    const member = memberAt(id, host, locate, seeds[id] === undefined ? [] : [url(seeds[id])]);
    const recorded = new Map(['a', 'b', 'c'].map((each, i) => [i + 1, url(each)]));
    recorded.delete(id);
    member.setRecorded(recorded);
    return member;
  });
  for (let round = 0; round < 4; round++) for (const member of members) await member.search();
  for (const member of members) member.stop();
  return members.map((member) => [1, 2, 3].map((id) => member.urlOf(id)?.[8] ?? '-').join(''));
}

t.test('members find each other', async (t) => {
  t.strictSame(await discover(['a', 'b', 'x']), ['-bx', 'a-x', 'ab-'], 'one has moved');
  t.strictSame(
    await discover(['a', 'y', 'x']),
    ['-yx', 'a-x', 'ay-'],
    'two have moved, and hear of each other from the third',
  );
  t.strictSame(await discover(['b', 'c', 'a']), ['-ca', 'b-a', 'bc-'], "each has another's address");
  t.strictSame(
    await discover(['x', 'y', 'z'], { 2: 'x', 3: 'x' }),
    ['-yz', 'x-z', 'xy-'],
    'all have moved, and are told of one',
  );
  t.strictSame(await discover(['x', 'y', 'z']), ['-bc', 'a-c', 'ab-'], 'without a hint the records stand');
});

t.test('a member that starts late is found at the address that another has left', async (t) => {
  const there = new Map([[url('b'), 1n]]);
  const member = memberAt(3, 'c', async (at) => {
    const id = there.get(at);
    if (id === undefined) throw new Error('connection refused');
    return { id, url: at, peers: [] };
  });
  t.teardown(() => member.stop());
  const record = (...hosts: string[]) => member.setRecorded(new Map(hosts.map((host, i) => [i + 1, url(host)])));
  record('a', 'b');
  await member.search();
  // Members 1 and 2 have swapped. Member 1 has recorded that, and now no record names a.
  record('b', 'b');
  there.set(url('a'), 2n);
  await member.search();
  t.equal(member.urlOf(2), url('a'));
});

t.test('a member with old records can answer those that have joined since', async (t) => {
  const member = memberAt(1, 'a', async (at) => ({ id: 2n, url: at, peers: [{ id: 3n, url: url('c'), peers: [] }] }));
  t.teardown(() => member.stop());
  member.setRecorded(new Map([[2, url('b')]]));
  await member.search();
  t.equal(member.urlOf(3), url('c'), 'named by a known member');
  member.exchange({ id: 4n, url: url('d'), peers: [] });
  t.equal(member.urlOf(4), url('d'), 'by itself');
  member.setRecorded(new Map([[3, url('c')]]));
  member.setRecorded(new Map());
  t.equal(member.urlOf(3), undefined, 'not after its removal');
});

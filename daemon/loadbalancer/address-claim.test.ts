import t from 'tap';
import { claimOn } from './address-claim.ts';
import type { ReportOrReason } from './announcer-reports.ts';

/** Nodes are letters, and the succession is a, b, c. */
interface World {
  readonly drained?: string;
  /** Their balsad is stopped. */
  readonly stopped?: string;
  /** Their health port is behind a firewall. */
  readonly closed?: string;
  /** The others see this node as NotReady, and it does not. */
  readonly stale?: string;
  readonly cuts?: readonly string[];
}

const [address, names] = ['192.0.2.200', ['a', 'b', 'c']];

/** Lets the nodes decide in turn. Returns the holders after each decision. */
function holdersOverTime(initial: string, world: World): string[] {
  const { drained = '', stopped = '', closed = '', stale, cuts = [] } = world;
  const [held, announcing] = [new Set(initial), new Set(initial)];
  const reaches = (from: string, to: string) => !cuts.includes([from, to].sort().join(''));
  const orderAt = (own: string) => names.filter((name) => name === own || name !== stale);
  const reportOf = (name: string, asker: string): ReportOrReason => {
    if (closed.includes(name)) return 'none';
    if (stopped.includes(name) || !reaches(asker, name)) return 'down';
    return {
      announced: announcing.has(name) ? [address] : [],
      firstFor: orderAt(name)[0] === name ? [address] : [],
      reaches: names.filter((other) => reaches(name, other)),
    };
  };
  const claimOf = (ownName: string) => {
    const order = orderAt(ownName);
    if (stopped.includes(ownName)) return 'unchanged';
    const node = (name: string) => ({
      ...{ hasEverAnswered: true, isProvenAbsent: false, mayHaveRebooted: false, mayHaveLostAddresses: false },
      isDrained: drained.includes(name),
      machine: reaches(ownName, name) ? ('answers' as const) : ('silent' as const),
      report: () => reportOf(name, ownName),
    });
    const witnesses = order.filter((name) => name !== ownName);
    return claimOn({ address, ownName, order, witnesses, node, isHeld: held.has(ownName), hasCarrier: true });
  };
  return [...'abc'.repeat(4)].map((name) => {
    const claim = claimOf(name);
    announcing.delete(name);
    if (claim === 'announce') for (const set of [held, announcing]) set.add(name);
    if (claim === 'withdraw') held.delete(name);
    return [...held].sort().join('');
  });
}

t.test('who holds the address in the end, with never a moment without a holder', async (t) => {
  const cases: [string, string, World, string][] = [
    ['the holder and its heir are cut apart', 'a', { cuts: ['ab'] }, 'a'],
    ['the heir is cut off', 'a', { cuts: ['ab', 'bc'] }, 'a'],
    ['the holder is cut off', 'a', { cuts: ['ab', 'ac'] }, 'ab'],
    ["a cut heals while the holder's balsad is stopped", 'ab', { stopped: 'a' }, 'a'],
    ['the holder has lost only the API', 'ab', { stale: 'a' }, 'b'],
    ['the holder is drained', 'a', { drained: 'a' }, 'b'],
    ['and then stopped', 'b', { drained: 'a', stopped: 'a' }, 'b'],
    ['or its heir is', 'b', { drained: 'a', stopped: 'b' }, 'b'],
    ['its heir is drained too', 'b', { drained: 'ab' }, 'c'],
    ['all are drained', 'c', { drained: 'abc' }, 'a'],
  ];
  for (const [what, initial, world, expected] of cases) {
    const holders = holdersOverTime(initial, world);
    t.same([holders.at(-1), holders.includes('')], [expected, false], what);
  }
});

t.test('every mix of drains and firewalls comes to one holder, from any state', async (t) => {
  const subsets = ['', 'a', 'b', 'c', 'ab', 'ac', 'bc', 'abc'];
  const worlds = subsets.flatMap((drained) => ['', 'abc'].map((closed) => ({ drained, closed })));
  const isSettled = (holders: string[]) => /^(.),\1,\1$/.test(holders.slice(-3).join());
  const wrong = worlds.filter((world) => !subsets.every((initial) => isSettled(holdersOverTime(initial, world))));
  t.same(wrong, []);
});

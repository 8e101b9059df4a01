import t from 'tap';
import { seed } from '../../../daemon/lib/testing/seed.ts';
import { Clock } from './clock.ts';
import { Invariants } from './invariants.ts';
import { Member } from './member.ts';
import { Network } from './network.ts';
import { Random } from './random.ts';
import { Requests } from './requests.ts';

t.setTimeout(3_600_000);

const hours = 2;

t.test('hours of heartbeats over a network that loses some: one election, and nothing piles up', async (t) => {
  const clock = new Clock();
  const random = new Random(seed);
  const members = new Map<number, Member>();
  let delivered = 0;
  const network = new Network(clock, random, (message) => {
    delivered++;
    members.get(message.to)?.receive(message);
  });
  Object.assign(network.faults, { drop: 0.02, duplicate: 0.01 });
  const elected: number[] = [];
  const around = {
    clock,
    random,
    network,
    invariants: new Invariants(),
    requests: new Requests(),
    variant: undefined,
    preVote: true,
    diskErrors: 0,
    diskLatency: 5,
    messageBytes: 1000,
    elected: (member: Member) => void elected.push(member.id),
  } as const;
  const ids = [1, 2, 3];
  for (const id of ids) {
    const member = new Member(id, around);
    member.bootstrap(ids);
    members.set(id, member);
  }
  for (const member of members.values()) member.start();
  clock.runUntil(60_000);
  const sizes = (): number[] =>
    [...members.values()].flatMap(({ node, disk }) => [node!.raft.log.lastIndex(), disk.image.entries.length]);
  const [before, leaders] = [sizes(), [...elected]];
  clock.runUntil(hours * 3_600_000);
  t.ok(delivered > hours * 100_000, `${delivered} messages`);
  t.same(elected, leaders, 'nobody took the leader for dead');
  t.same(sizes(), before, 'the logs are as long as they were');
});

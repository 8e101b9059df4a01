import t from 'tap';
import { Random } from '../../../test/rigs/simulation/random.ts';
import { createLogger } from '../../lib/logger.ts';
import { ManualClock } from '../../lib/testing/manual-clock.ts';
import { seed } from '../../lib/testing/seed.ts';
import { holdMs, moveMsPerNode, ServerChoice } from './server-choice.ts';
import { replaceServers } from './server-list.ts';

const logger = createLogger('test', 'silent');
const [a, b, c, d] = [1, 2, 3, 4].map((host) => `https://10.0.0.${host}:6443`);
const nodes = 256;
const windowMs = nodes * moveMsPerNode;

/** Agents that have heard from every server of the list. The first one leads. */
function startCluster(list: string[]) {
  const [clock, random] = [new ManualClock(), new Random(seed)];
  const hung = new Set<string>();
  const dead = new Set<string>();
  const isMachineSilent = async (server: string) => dead.has(server);
  const moves = [];
  const agents = Array.from({ length: nodes }, (_, index) => {
    const options = { servers: [...list], clock, random: () => random.below(1e6) / 1e6, isMachineSilent, logger };
    const choice = new ServerChoice({ nodeName: `node-${seed}-${index}`, ...options });
    choice.onDeparture((from, departure) => moves.push({ from, to: choice.current, departure, at: clock.elapsed() }));
    return choice;
  });
  const tell = (server: string, status = {}) => {
    const link = { status: { isReady: true, nodes, ...status }, ping: (answered) => hung.has(server) || answered() };
    for (const agent of agents) agent.learn(server, link);
  };
  for (const server of list) tell(server, { isLeader: server === list[0] });
  return {
    agents,
    clock,
    hung,
    dead,
    moves,
    tell,
    settle: () => clock.advance(holdMs + windowMs),
    /** In twelfths of the agents. */
    shares: (...servers: string[]) =>
      servers.map((server) => Math.round((agents.filter(({ current }) => current === server).length / nodes) * 12)),
  };
}

function isSpread(t, shares: number[], wanted: number[]): void {
  const isNear = (share: number, index: number) => Math.abs(share - wanted[index]) <= Math.min(1, wanted[index]);
  t.ok(shares.every(isNear), `${shares} is about ${wanted}`);
}

/** Twice the mean rate is far beyond chance. */
function isGradual(t, moves, since: number): void {
  t.ok(moves.every(({ at, departure }) => at >= since + holdMs && departure === 'left'));
  const busiest = Math.max(...moves.map(({ at }) => moves.filter((one) => one.at >= at && one.at < at + 1000).length));
  t.ok(busiest <= 2000 / moveMsPerNode, `${busiest} moves in the busiest second`);
}

t.test('agents begin on the followers, and the leader helps a single one', async (t) => {
  isSpread(t, startCluster([a, b, c]).shares(a, b, c), [0, 6, 6]);
  isSpread(t, startCluster([a, b]).shares(a, b), [3, 9]);
});

t.test('without a quorum, a server that still serves comes before one that is starting', async (t) => {
  const { agents, tell } = startCluster([a, b]);
  tell(a, { isReady: false });
  for (const agent of agents) agent.learn(b, undefined);
  t.ok(agents.every((agent) => agent.order()[0] === a));
});

t.test('an overdue ping moves agents off a dead machine, but not off a busy one or onto a silent one', async (t) => {
  const { agents, hung, dead, moves, shares } = startCluster([a, b, c]);
  const missPing = async () => {
    for (const agent of agents) agent.overdue(b);
    await new Promise(setImmediate);
  };
  hung.add(b);
  await missPing();
  t.equal(moves.length, 0, 'busy');

  dead.add(b);
  hung.add(a).add(c);
  await missPing();
  t.equal(moves.length, 0, 'the agents are cut off themselves');

  for (const server of [a, c]) hung.delete(server);
  await missPing();
  t.strictSame(shares(b), [0]);
});

t.test('an added server gets its share gradually, and nobody else moves', async (t) => {
  const { agents, clock, moves, tell, settle, shares } = startCluster([a, b, c]);
  for (const { servers } of agents) replaceServers(servers, [a, b, c, d]);
  settle();
  t.same(moves, [], 'not while they cannot reach it');
  const since = clock.elapsed();
  tell(d);
  settle();
  isSpread(t, shares(a, b, c, d), [0, 4, 4, 4]);
  t.ok(moves.every(({ to }) => to === d));
  isGradual(t, moves, since);
});

t.test('the agents of a server that dies spread at once, and return gradually', async (t) => {
  const { agents, clock, hung, moves, tell, settle, shares } = startCluster([a, b, c, d]);
  const before = agents.map(({ current }) => current);
  hung.add(d);
  for (const agent of agents) if (agent.current === d) agent.failed(d, 'lost');
  isSpread(t, shares(a, b, c, d), [0, 6, 6, 0]);
  moves.length = 0;
  settle();
  t.same(moves, []);
  hung.clear();
  const since = clock.elapsed();
  tell(d);
  settle();
  t.same(
    agents.map(({ current }) => current),
    before,
  );
  isGradual(t, moves, since);
});

t.test('a new leader is left gradually, and elections in a row move nobody', async (t) => {
  const { clock, moves, tell, settle, shares } = startCluster([a, b, c]);
  const elect = (leader: string) => [a, b, c].forEach((server) => void tell(server, { isLeader: server === leader }));
  for (const leader of [b, a, b, a, b, a]) {
    elect(leader);
    clock.advance(holdMs - 1);
  }
  t.same(moves, []);
  const since = clock.elapsed();
  elect(b);
  settle();
  isSpread(t, shares(a, b, c), [6, 0, 6]);
  isGradual(t, moves, since);
});

t.test('an unready server is left at once, a lagging one gradually, and neither for one that hangs', async (t) => {
  const { clock, hung, moves, tell, settle, shares } = startCluster([a, b, c, d]);
  tell(b, { isReady: false });
  clock.advance(0);
  isSpread(t, shares(a, b, c, d), [0, 0, 6, 6]);
  moves.length = 0;
  const since = clock.elapsed();
  tell(c, { isLagging: true });
  settle();
  isSpread(t, shares(a, b, c, d), [3, 0, 0, 9]);
  isGradual(t, moves, since);

  moves.length = 0;
  hung.add(c);
  for (const server of [a, d]) hung.add(server);
  tell(d, { isReady: false });
  settle();
  t.same(moves, [], 'cut off with its server, an agent stays');
});

t.test('after a lost quorum, the first server that is ready again does not get every agent', async (t) => {
  const { clock, moves, tell, settle, shares } = startCluster([a, b, c]);
  const all = (status) => [a, b, c].forEach((server) => void tell(server, { isLeader: server === a, ...status }));
  all({ isReady: false });
  clock.advance(30_000);
  tell(a, { isLeader: true });
  clock.advance(1000);
  all({});
  settle();
  t.same(moves, []);

  all({ isReady: false });
  tell(a, { isLeader: true });
  clock.advance(3000);
  t.same(shares(a, b, c), [12, 0, 0], 'unless the others stay unready');
});

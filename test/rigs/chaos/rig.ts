import { withCleanUp } from '../../bench/common/clean-up.ts';
import { createTestCluster } from '../../harness/test-node.ts';
import { choose, finish, optionsOf } from '../program.ts';
import { Random } from '../simulation/random.ts';
import { type FaultReport, runChaos, startServers } from './chaos.ts';
import { faults } from './faults.ts';

const options = optionsOf('chaos');
const [count] = choose([options.servers], ['3', '5']).map(Number);
const known = faults.map(({ name }) => name);
const chosen = faults.filter(({ name }) => choose(options.faults, known).includes(name));
const random = new Random(options.seed);

const milliseconds = (value: number | undefined): string => (value === undefined ? '-' : `${Math.round(value)} ms`);
const columns: readonly (readonly [string, number, (report: FaultReport) => string])[] = [
  ['fault', 10, (report) => report.fault],
  ['of', 9, (report) => (report.wasLeader ? 'leader' : 'follower')],
  ['writes', 7, (report) => String(report.acknowledged)],
  ['lost', 5, (report) => String(report.lost.length)],
  ['API gap', 9, (report) => milliseconds(report.writeGapMs)],
  ['shared gap', 11, (report) => milliseconds(report.sharedGapMs)],
  ['leader gap', 11, (report) => milliseconds(report.leaderGapMs)],
  ['unseen', 6, (report) => String(report.unseen.length)],
  ['requests', 9, (report) => String(report.requests)],
  ['lost', 5, (report) => String(report.requestsLost)],
  ['request gap', 11, (report) => milliseconds(report.requestGapMs)],
];
const print = (cells: readonly string[]): void =>
  void process.stdout.write(`${cells.map((cell, i) => cell.padEnd(columns[i]?.[1] ?? 0)).join(' ')}\n`);

const reports = await withCleanUp(async (scope) => {
  const cluster = createTestCluster(scope, count);
  const [address = ''] = cluster.loadBalancerAddresses;
  await startServers(cluster.nodes, address, cluster.apiAddress);
  const end = Date.now() + options.minutes * 60_000;
  print(columns.map(([heading]) => heading));
  return runChaos({
    servers: cluster.nodes,
    clientHost: cluster.outside(),
    address,
    apiAddress: cluster.apiAddress,
    next(round, leader) {
      if (round > 1 && Date.now() > end) return undefined;
      const followers = cluster.nodes.filter((node) => node !== leader);
      const node = round % 2 === 1 ? leader : random.pick(followers);
      return { fault: chosen[Math.floor((round - 1) / 2) % chosen.length]!, node, seconds: random.between(3, 14) };
    },
    onReport: (report) => print(columns.map(([, , cell]) => cell(report))),
  });
});
const sum = (of: (report: FaultReport) => number): number => reports.reduce((total, report) => total + of(report), 0);
const most = (of: (report: FaultReport) => number | undefined): string =>
  milliseconds(Math.max(0, ...reports.map((report) => of(report) ?? 0)));
const lost = sum((report) => report.lost.length);
const unseen = sum((report) => report.unseen.length);
process.stdout.write(`
${reports.length} faults; ${sum((report) => report.acknowledged)} acknowledged writes, ${lost} lost, ${unseen} unseen by a watch
longest gap: API ${most((report) => report.writeGapMs)}, its shared address ${most((report) => report.sharedGapMs)}, leader ${most((report) => report.leaderGapMs)}
${sum((report) => report.requests)} requests, ${sum((report) => report.requestsLost)} lost; longest gap ${most((report) => report.requestGapMs)}
`);
finish(lost + unseen === 0);

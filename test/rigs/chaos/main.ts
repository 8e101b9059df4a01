/**
 * `npm run test:chaos -- --minutes N [--servers 3|5] [--fault restart|'kill -9'|partition|SIGSTOP]`: harms one server after the other, every
 * other time the leader, while clients write and ask. Prints a line for each fault and a sum; exits with 1 when an acknowledged
 * write was lost or the cluster did not recover.
 */
import { parseArgs } from 'node:util';
import { createTestCluster, requireRoot } from '../../harness/test-node.ts';
import { type FaultReport, runChaos, startServers } from './chaos.ts';
import { faults } from './faults.ts';

const { values } = parseArgs({
  options: {
    minutes: { type: 'string', default: '5' },
    servers: { type: 'string', default: '3' },
    fault: { type: 'string' },
  },
});
const minutes = Number(values.minutes);
const count = Number(values.servers);
const chosen = faults.filter(({ name }) => values.fault === undefined || name === values.fault);
const usage = (rule: string): never => {
  process.stderr.write(`test:chaos: ${rule}\n`);
  process.exit(2);
};
if (!(minutes > 0)) usage(`--minutes: ${values.minutes} is not a positive number`);
if (count !== 3 && count !== 5) usage(`--servers: ${values.servers} is not 3 or 5`);
if (chosen.length === 0) usage(`--fault: ${values.fault} is not one of ${faults.map(({ name }) => name).join(', ')}`);
requireRoot();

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

const handlers: (() => Promise<void>)[] = [];
const cluster = createTestCluster({ teardown: (handler) => void handlers.push(handler) }, count);
const [address = ''] = cluster.loadBalancerAddresses;
let cleaning: Promise<void> | undefined;
const cleanAll = async (): Promise<void> => {
  for (const handler of handlers) await handler();
};
/** Whoever asks second, as what is interrupted does, waits for the first. */
const clean = (): Promise<void> => (cleaning ??= cleanAll());
process.once('SIGINT', () => void clean().then(() => process.exit(130)));

let failure: unknown;
let reports: readonly FaultReport[] = [];
try {
  await startServers(cluster.nodes, address, cluster.apiAddress);
  const end = Date.now() + minutes * 60_000;
  print(columns.map(([heading]) => heading));
  reports = await runChaos({
    servers: cluster.nodes,
    clientHost: cluster.outside(),
    address,
    apiAddress: cluster.apiAddress,
    next(round, leader) {
      if (Date.now() > end) return undefined;
      const followers = cluster.nodes.filter((node) => node !== leader);
      const node = round % 2 === 1 ? leader : followers[Math.floor(round / 2) % followers.length]!;
      return { fault: chosen[Math.floor((round - 1) / 2) % chosen.length]!, node, seconds: 3 + ((round * 7) % 12) };
    },
    onReport: (report) => print(columns.map(([, , cell]) => cell(report))),
  });
} catch (error) {
  failure = error;
} finally {
  await clean();
}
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
if (failure !== undefined) process.stderr.write(`${failure instanceof Error ? failure.stack : String(failure)}\n`);
process.exit(failure === undefined && lost + unseen === 0 ? 0 : 1);

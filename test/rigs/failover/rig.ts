// Measures what clients see when a node fails, and prints it beside the goals. The clients come from outside through
// a surviving node or a pool address of the victim, and from a pod's network by the Service's name. "40% for 2 s" is
// the share of requests that failed or took a second, and when the last of them began. Measure on an idle machine.
// The rig fails only at twice the time of a goal.
//
// The trial "Traefik" is a power cut behind the real Traefik, with its defaults, which learns only from EndpointSlices.
//
// --kubernetes measures the kubelet, kube-proxy and Traefik instead, and fails on no goal. Its control plane is never
// the victim, and it has neither a pool nor DNS. With its default timers, a replacement needs --patience 400.
//
// --notifications keeps each fault until a receiver at notify-url has its one message, and then waits for the all-clear.
//
// --minutes looks for false alarms instead: under saturated CPUs, 5% packet loss and 300 ms of delay, links drop for
// 2 s, and balsad is restarted, killed, or taken to the last release and back. No pod or kept connection may end.
import { cpSync, mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { temporaryDirectory } from '../../../daemon/lib/testing/temporary-directory.ts';
import { withCleanUp } from '../../bench/common/clean-up.ts';
import { Testbed } from '../../bench/common/testbed.ts';
import { sh } from '../../harness/commands.ts';
import { fetched } from '../../harness/fetched-programs.ts';
import { enterOwnHost } from '../../harness/own-host.ts';
import { type NotificationReceiver, startNotificationReceiver } from '../../harness/receiver.ts';
import { programsIn } from '../../harness/test-node.ts';
import { previousRelease, programsOf } from '../../stacks/release.ts';
import { choose, finish, log, optionsOf, refuse } from '../program.ts';
import { Random } from '../simulation/random.ts';
import { deploy } from './application.ts';
import { startBalsa } from './balsa.ts';
import { type Cluster, keepLogs, roles } from './cluster.ts';
import { faultNames, runFalseAlarms } from './false-alarms.ts';
import { fetchKubernetes, startUpstream } from './kubernetes.ts';
import { printMeasured, printTable, type Row } from './measures.ts';
import { isBad } from './traffic.ts';
import { Trial } from './trial.ts';
import { trials } from './trials.ts';

const options = optionsOf('failover');
const { seed, minutes, 'proxy-mode': proxyMode } = options;
const timing = options.kubernetes && choose([options.kubernetes], ['default', 'tuned'])[0];
const harmless = faultNames.filter((name) => name !== 'outage');
const faults = choose(options.faults ?? harmless, faultNames).filter(
  (name) => name !== 'cpu' || !options['no-burners'],
);
if ([timing, minutes > 0, options.notifications].filter(Boolean).length > 1)
  refuse('choose one of --minutes, --kubernetes and --notifications');

if (timing) fetchKubernetes();
if (timing || minutes === 0) fetched.traefik();
if (minutes > 0 && faults.includes('upgrade')) programsOf(previousRelease);
await enterOwnHost(import.meta.url);
sh('ip link set lo up');

const system = timing ? `Kubernetes with ${timing} timers` : 'Balsa';
const out = join(options.out, [minutes > 0 && 'false-alarms', timing, proxyMode, seed].filter(Boolean).join('-'));
mkdirSync(out, { recursive: true });

async function measureTable(cluster: Cluster, receiver?: NotificationReceiver): Promise<Row[]> {
  const random = new Random(seed);
  const rows: Row[] = [];
  for (const { name, once, run } of trials) {
    const wanted = roles.filter((role) => cluster.nodesWith(role).length > 0 && options.only.test(`${name}, ${role}`));
    for (const role of once && wanted.length > 0 ? [random.pick(wanted)] : wanted)
      await withCleanUp(async (scope) => {
        const trial = new Trial(scope, cluster, random.pick(cluster.nodesWith(role)), random, options.patience * 1000);
        trial.receiver = receiver;
        log(`${name}, ${role}: the victim is ${trial.victim.name}, and clients use ${trial.entry.name}`);
        scope.teardown(() => {
          const bad = [...trial.traffic.values()].flat().filter(isBad);
          const lines = bad.map(
            ({ flow, began, ended, error = 'slow' }) =>
              `${new Date(began).toISOString()} ${flow}: ${error} after ${ended - began} ms\n`,
          );
          writeFileSync(join(out, `${name} ${role}.log`.replaceAll(' ', '-')), lines.sort().join(''));
          for (const row of trial.rows) printMeasured(row);
        });
        await run(trial);
        rows.push(...trial.rows.map((row) => ({ ...row, title: `${name}, ${role}: ${row.title}` })));
      });
  }
  return rows;
}

const hasPassed = await withCleanUp(async (scope) => {
  // A build during the run must not change what a restarted node runs.
  const dist = temporaryDirectory(scope);
  cpSync(options.dist, dist, { recursive: true, dereference: true });
  writeFileSync(join(dist, 'package.json'), '{ "type": "module" }');

  const testbed = new Testbed(scope, programsIn(dist));
  const serverCount = 3;
  const nodeCount = serverCount + Number(options.agent);
  const nodes = Array.from({ length: nodeCount }, (_, index) => testbed.host(`node-${index + 1}`));
  if (proxyMode) for (const node of nodes) node.configure(`--proxy-mode=${proxyMode}`);
  const receiver = options.notifications
    ? await startNotificationReceiver(testbed.host('receiver').namespace)
    : undefined;
  if (receiver) for (const server of nodes.slice(0, 3)) server.configure(receiver.flag);
  keepLogs(scope, nodes, out);
  log(`starting ${system} in ${nodes.map((node) => node.directory).join(', ')}; the logs go to ${out}`);
  const cluster = await (timing
    ? startUpstream(scope, testbed, nodes, timing, proxyMode)
    : startBalsa(testbed, nodes, serverCount));
  const api = cluster.connect(nodes[0]!);
  scope.teardown(() => api.close());
  await deploy(api, cluster);
  if (minutes > 0) return (await runFalseAlarms(scope, cluster, api, { seed, minutes, faults })) === 0;

  const rows = await measureTable(cluster, receiver);
  for (const text of receiver?.texts() ?? []) log(text);
  if (rows.length === 0) throw new Error('--only matches no trial, such as "power cut, leader"');
  printTable(system, rows);
  return (
    Boolean(timing) || rows.every(({ cells }) => Object.values(cells).every((cell) => cell.isMet || cell.isTolerable))
  );
});
finish(hasPassed);

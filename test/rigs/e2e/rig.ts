// Runs a part of parts.ts, with e2e.test, ginkgo and kubectl of Kubernetes 1.38. A node has its own files and
// processes, so the suite's host commands stay inside it. It reaches nothing outside but the mirror, or else
// Kubernetes' registry. <out>/<part> gets the nodes' logs, and e2e.log and junit_01.xml, which the CNCF's certification
// asks for.
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdirSync, mkdtempSync, openSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { choose, finish, optionsOf } from '../program.ts';
import { startNodesOfPart } from './cluster.ts';
import { expectedFailures } from './expected-failures.ts';
import { containerHosts } from './hosts/containers.ts';
import { debianHosts } from './hosts/debian-machines.ts';
import { drbdHosts } from './hosts/drbd-machines.ts';
import { namespaceHosts } from './hosts/namespaces.ts';
import { neverLabels, neverNames, parts, rolesOf } from './parts.ts';
import { relayRegistry } from './registry-relay.ts';
import { storageDriverFlags } from './storage-driver.ts';
import { judge } from './verdict.ts';

const options = optionsOf('e2e');
const [name] = choose([options.words.join(' ')], Object.keys(parts));
const part = parts[name];
const out = join(options.out, name);
const scratch = mkdtempSync(join(tmpdir(), 'balsa-e2e-'));
const kubeconfig = join(scratch, 'kubeconfig');
const report = join(out, 'report.json');

function suiteCommand(): string[] {
  const skipped = [neverNames.source, part.skip?.source, options.skip].filter(Boolean);
  return [
    ...['ginkgo', '-v', '--no-color', '--silence-skips', `--procs=${options.procs}`, `--timeout=${options.timeout}`],
    ...[
      `--label-filter=(${part.labels}) && !(${neverLabels})`,
      `--focus=${options.focus ?? part.focus?.source ?? '.'}`,
    ],
    ...[...skipped.map((pattern) => `--skip=${pattern}`), `--output-dir=${out}`, '--json-report=report.json'],
    ...[execFileSync('which', ['e2e.test'], { encoding: 'utf8' }).trim(), '--'],
    ...['--provider=skeleton', `--kubeconfig=${kubeconfig}`, `--report-dir=${out}`, '--disable-log-dump'],
    `--num-nodes=${rolesOf(part).filter((role) => role !== 'server').length}`,
    ...(part.storageParameters ? storageDriverFlags(scratch, part.storageParameters) : []),
  ];
}

const handlers = [async () => rmSync(scratch, { recursive: true, force: true, maxRetries: 5 })];
const scope = { teardown: (handler) => void handlers.unshift(handler) };
let cleaning: Promise<void> | undefined;
const cleanUp = (): Promise<void> =>
  (cleaning ??= (async () => {
    for (const handler of handlers) await handler().catch(console.error);
  })());
let interrupt = (): unknown => cleanUp().then(() => process.exit(130));
for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => interrupt());

try {
  mkdirSync(out, { recursive: true });
  rmSync(report, { force: true });
  const createHosts = { namespaces: namespaceHosts, containers: containerHosts, debian: debianHosts, drbd: drbdHosts };
  const hosts = await createHosts[part.hosts ?? 'namespaces'](scope, scratch, options.build);
  const registry = options.mirror ?? process.env['BALSA_E2E_MIRROR'] ?? 'https://registry.k8s.io';
  const mirror = relayRegistry(scope, scratch, hosts.client, registry);
  writeFileSync(kubeconfig, await startNodesOfPart(scope, hosts, part, mirror, out));
  console.log(`the suite logs to ${join(out, 'e2e.log')}`);
  console.log(
    `to look around: ${hosts.client
      .enter(['kubectl', `--kubeconfig=${kubeconfig}`])
      .flat()
      .join(' ')}`,
  );
  const log = openSync(join(out, 'e2e.log'), 'w');
  const env = { PATH: process.env['PATH'], HOME: scratch, GOGC: '200' };
  const suite = spawn(...hosts.client.enter(suiteCommand()), { env, stdio: ['ignore', log, log], detached: true });
  // Ginkgo then reports the tests that have run.
  interrupt = () => suite.exitCode === null && process.kill(-suite.pid, 'SIGINT');
  await once(suite, 'exit');
} finally {
  await cleanUp();
}
const [suiteReport] = existsSync(report) ? JSON.parse(readFileSync(report, 'utf8')) : [];
if (suiteReport === undefined) throw new Error(`the suite has left no report: see ${join(out, 'e2e.log')}`);
const expectedHere = expectedFailures.filter((row) => (row.parts?.test(name) ?? true) && (row.isLacking?.() ?? true));
const { passed, expected, skipped, problems } = judge(suiteReport, expectedHere);
for (const problem of problems) console.log(problem);
console.log(
  `${passed} passed, ${problems.length} failed, ${expected} failed as expected, ${skipped} skipped themselves`,
);
finish(problems.length === 0);

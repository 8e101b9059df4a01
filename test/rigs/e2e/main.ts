/** `npm run test:e2e -- <part>`: Kubernetes' own e2e suite on real nodes. docs/internals/testing.md has the options. */
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdirSync, mkdtempSync, openSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { isInstalled } from '../../../daemon/lib/program-path.ts';
import { requireRoot } from '../../harness/test-node.ts';
import { startCluster } from './cluster.ts';
import { expectedFailures } from './expected-failures.ts';
import { containerHosts } from './hosts/containers.ts';
import { debianHosts } from './hosts/debian-machines.ts';
import { namespaceHosts } from './hosts/namespaces.ts';
import { neverLabels, neverNames, parts, rolesOf } from './parts.ts';
import { relayRegistry } from './registry-relay.ts';
import { storageDriverFlags } from './storage-driver.ts';
import { judge } from './verdict.ts';

const {
  values: options,
  positionals: [name = ''],
} = parseArgs({
  allowPositionals: true,
  options: {
    mirror: { type: 'string', default: 'https://registry.k8s.io' },
    focus: { type: 'string' },
    skip: { type: 'string' },
    procs: { type: 'string', default: '8' },
    timeout: { type: 'string', default: '6h' },
    build: { type: 'string' },
    out: { type: 'string' },
  },
});
if (!Object.hasOwn(parts, name)) throw new Error(`name one part: ${Object.keys(parts).join(', ')}`);
const missing = ['e2e.test', 'ginkgo', 'kubectl'].filter((program) => !isInstalled(program));
if (missing.length > 0) throw new Error(`put ${missing.join(', ')} of Kubernetes 1.36 on the PATH`);
requireRoot();

const part = parts[name];
const out = resolve(options.out ?? `build/e2e/${name}`);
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
  const createHosts = { namespaces: namespaceHosts, containers: containerHosts, debian: debianHosts };
  const hosts = await createHosts[part.hosts ?? 'namespaces'](scope, scratch, options.build && resolve(options.build));
  const mirror = relayRegistry(scope, scratch, hosts.client, options.mirror);
  writeFileSync(kubeconfig, await startCluster(scope, hosts, part, mirror, out));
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
process.exit(problems.length === 0 ? 0 : 1);

// Counts that repeat on a busy machine, of this checkout beside a release: for single requests, a
// pod's life, a node at rest, and the start of both programs. The bundles run unchanged, with
// counts/probe.mjs preloaded into each thread.
//
// - Allocated bytes are the growth of V8's heap and of buffers, plus what collections free. They
//   leave out the C++ core, OpenSSL and the kernel.
// - Parsed and encoded bytes are the text of `JSON.parse` and `JSON.stringify`. Protobuf shows only
//   as allocated bytes.
// - Store writes are `etcd_requests_total`, with conflicts. They leave out keys that are no API
//   objects.
// - API requests are those that flow control dispatches, including the controllers'.
//
// So that the counts repeat, requests go one at a time, each step of a pod waits until the server's
// threads sleep, and periodic tasks run only in the node at rest. V8 only interprets, so iterators
// and boxed numbers count even where optimized code avoids them. The counts therefore show neither
// the gain of batching nor CPU time. Of a first start and of a node at rest, only the allocated and
// encoded bytes repeat within 3%: races, timers and garbage collections decide the others.
import { join } from 'node:path';
import { enterPrivateNetwork } from '../harness/private-network.ts';
import { builtPrograms, type Programs } from '../harness/test-node.ts';
import { previousRelease } from '../stacks/release.ts';
import { profileDirectory } from './cluster/options.ts';
import { withCleanUp } from './common/clean-up.ts';
import { programsOf } from './common/control-planes.ts';
import { figure, printHeader, printNote, printRow } from './common/markdown.ts';
import { Options } from './common/options.ts';
import { releasePrograms, withOwnAddons } from './common/release.ts';
import { shieldHost } from './common/testbed.ts';
import { type Counts, columns, combine, median, type Rows } from './counts/counts.ts';
import { countRest, countServer, serverPartNames } from './counts/measure.ts';
import { printPodSteps } from './counts/pod-steps.ts';

const options = new Options(['only', 'release', 'tree', 'runs', 'profile']);
const parts = options.choices('only', [...serverPartNames, 'rest', 'steps']);
const runCount = options.count('runs', 1);
const profiles = profileDirectory(options.text('profile'));
const tree = options.text('tree');
const versions = options.choices(
  'release',
  ['none', previousRelease.version],
  tree === undefined ? [previousRelease.version] : [],
);

// Builds come first: the private network has no way out.
const sides = new Map<string, Programs>([['this checkout', builtPrograms]]);
if (tree !== undefined) sides.set(tree, withOwnAddons(programsOf(tree)));
if (versions.has(previousRelease.version)) sides.set(previousRelease.version, releasePrograms(previousRelease));
enterPrivateNetwork(import.meta.url);

async function measure(name: string, programs: Programs): Promise<Rows> {
  const profile = profiles === undefined ? '' : join(profiles, name.replace(/[^\w.]/g, ''));
  const rows = await withCleanUp((scope) => countServer(scope, programs, parts, profile));
  if (!parts.has('rest')) return rows;
  return withCleanUp(async (scope) => {
    shieldHost(scope);
    return { ...rows, ...(await countRest(scope, programs, profile)) };
  });
}

const acrossRuns = (runs: readonly Rows[], reduce: (samples: Counts[]) => Counts): Rows =>
  Object.fromEntries(Object.keys(runs[0]!).map((title) => [title, reduce(runs.map((run) => run[title]!))]));

const spread = (samples: Counts[]): Counts =>
  combine(samples, (values) => 1 - Math.min(...values) / Math.max(...values) || 0);

function printTable(heading: string, rows: Rows, cell: (value: number, title: string, column: string) => string): void {
  if (Object.keys(rows).length > 0) printHeader([heading, ...Object.values(columns)]);
  for (const [title, counts] of Object.entries(rows))
    printRow([title, ...Object.keys(columns).map((name) => (name in counts ? cell(counts[name]!, title, name) : ''))]);
}

if (sides.size > 1) printNote("In brackets: this checkout's count, as a share of the other's.");
let own: Rows | undefined;
for (const [name, programs] of sides) {
  const runs: Rows[] = [];
  while (runs.length < runCount) runs.push(await measure(name, programs));
  const rows = acrossRuns(runs, median);
  printTable(name, rows, (value, title, column) =>
    own && value > 0 ? `${figure(value)} (${Math.round((100 * own[title]![column]!) / value)}%)` : figure(value),
  );
  if (runCount > 1)
    printTable(`range of ${runCount} runs`, acrossRuns(runs, spread), (share) => `${(100 * share).toFixed(1)}%`);
  own ??= rows;
  if (parts.has('steps')) await withCleanUp((scope) => printPodSteps(scope, name, programs));
}

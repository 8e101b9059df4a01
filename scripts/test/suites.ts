/** Which Node.js, containerd, HAProxy and RocksDB a test runs on: this host's, or those that the archive ships. */
export const stacks = ['host', 'shipped'] as const;
export type Stack = (typeof stacks)[number];

/** Returns the arguments with which Node.js runs a test file. The last is the script. */
export type NodeArguments = (file: string) => string[];

/** Test files, and how to run them. */
export interface Run {
  readonly name: string;
  readonly files: readonly string[];
  /** How many files run at once. Default: one. */
  readonly jobs?: number;
  /** Runs at low priority beside the suites that follow, after earlier such suites: for tests that only compute, beside tests that mostly wait. */
  readonly background?: boolean;
  /** The suite just before it, with which it starts together. What follows waits for both. */
  readonly beside?: string;
  /** CI runs only one file in this many. Set it only if another suite runs the same files too. */
  readonly partsInCi?: number;
  /** Compiles the sources once for all files, instead of loading them through tsx in each. */
  readonly precompiled?: boolean;
  /** For files that the caller has compiled. */
  readonly nodeArguments?: NodeArguments;
  /** The stack for all of the suite's files. Default: see `stackOf`. */
  readonly stack?: Stack;
  /** Directories that go before PATH; the first `node` on it runs the tests. */
  readonly path?: () => readonly string[];
}

type Suite = Omit<Run, 'files'> & {
  /** A file belongs to the first suite that matches it. */
  readonly match: RegExp;
  /** Other names that select it. `quick` is what `npm test` runs; .ci/run adds `slow` and `ci-stacks`. */
  readonly groups: readonly string[];
  /** The suite's longest files. They start first, so that none runs alone at the end. */
  readonly first?: RegExp;
};

/** How the names begin of the integration tests that no other runs beside. */
const alone = [
  // These use the host's own cgroups, or watch its disk and memory.
  'kubelet',
  // This waits until every thread of a server sleeps, which takes long beside other work.
  'counts',
  // These expect a timeout to pass, or not to.
  ...['data-plane', 'plugins', 'replicated-store', 'stalled-api'],
];

/** The unit tests below daemon/ that would take `npm test` beyond eight minutes. */
const slowUnit = [
  'api/(client-node|kubectl|unreadable-objects|customresources/with-controllers|history/history|registry/contention)',
  'api/(costly-requests|registry/storage-(reserve|limit))',
  'apimachinery/cel/program',
  'cluster/join/(replace-identity|replaced-store)',
  'cluster/pki/(ca-renewal|damaged-keys|rotation)',
  'controllers/(brakes/brakes|convergence)',
  'haproxy/hostile-text',
  'kubelet/kubelet',
  'local-path/node/jobs/staging',
  'node/(components|load-server)',
  'plugins/plugin-host',
  'scheduler/requeue',
  'store/embedded/(embedded|native)',
];
const slowUnitPattern = `daemon/(${slowUnit.join('|')})\\.`;

const longestWithoutNodes = ['proxy-ipvs', 'replicated-faults', 'small-heap\\.', 'why\\.'];

const integrationTests = (beginnings: readonly string[]): RegExp =>
  new RegExp(`^test/integration/[^/]+/(${beginnings.join('|')})`);

const suites: readonly Suite[] = [
  { name: 'api-fuzz', match: /^daemon\/api\/fuzz\./, groups: ['slow'], precompiled: true, background: true },
  {
    name: 'growth',
    match: /^daemon\/(lib\/cache-growth|api\/registry\/store-quota)\./,
    groups: ['slow'],
    precompiled: true,
    background: true,
  },
  {
    name: 'unit',
    match: new RegExp(`^(?!${slowUnitPattern})(daemon|ctl|sdk|console|scripts)/`),
    groups: ['quick'],
    jobs: 4,
    precompiled: true,
  },
  { name: 'docs', match: /^test\/(bench|docs|e2e|fields)\//, groups: ['quick'], precompiled: true, beside: 'unit' },
  { name: 'short-simulation', match: /^test\/simulation\/short\./, groups: ['quick', 'simulation'] },
  {
    name: 'tour',
    match: /^test\/integration\/installation\/tour\./,
    groups: ['quick', 'integration'],
    beside: 'short-simulation',
  },
  { name: 'lint', match: /^test\/lint\//, groups: ['slow'], background: true },
  { name: 'releases', match: /^test\/stacks\/releases\./, groups: ['ci-stacks'], background: true },
  {
    name: 'inherited-names',
    match: integrationTests(['inherited-names']),
    groups: ['slow', 'integration'],
    background: true,
  },
  {
    name: 'scenarios',
    match: /^test\/differential\/scenarios\//,
    groups: ['slow'],
    background: true,
    stack: 'shipped',
  },
  {
    name: 'long-simulation',
    match: /^test\/simulation\//,
    groups: ['slow', 'simulation'],
    background: true,
    stack: 'shipped',
  },
  { name: 'native', match: /^test\/native\//, groups: ['slow'], background: true },
  {
    name: 'node-24',
    match: /^test\/integration\/(daemon\/stack|api\/large-writes)\./,
    groups: ['slow', 'integration'],
    jobs: 2,
  },
  // Early, while the background suites have work for the core that these leave idle.
  { name: 'alone', match: integrationTests(alone), groups: ['slow', 'integration'] },
  // One at a time, since they take both cores at times, or drive a browser.
  {
    name: 'busy',
    match: integrationTests(['ageing', 'chaos', 'console', 'why-mistakes', 'why-node']),
    groups: ['slow', 'integration'],
  },
  { name: 'slow-unit', match: new RegExp(`^${slowUnitPattern}`), groups: ['slow'], precompiled: true, beside: 'busy' },
  // Too heavy to run beside tests with short timeouts, but they wait for minutes themselves. Only the first suite's use the host's cgroups.
  {
    name: 'heavy-nodes',
    match: integrationTests(['recorded-node', 'small-heap-reports']),
    groups: ['slow', 'integration'],
  },
  {
    name: 'heavy-without-nodes',
    match: integrationTests([...longestWithoutNodes, 'credentials', 'kubectl-tour', 'recorded-(answers|surveys)']),
    first: integrationTests(longestWithoutNodes),
    groups: ['slow', 'integration'],
    jobs: 2,
    beside: 'heavy-nodes',
  },
  // These spend most of their time waiting for elections, leases and certificates to expire.
  {
    name: 'clusters',
    match: /^test\/integration\/cluster\/cluster[-.]/,
    groups: ['slow', 'integration'],
    jobs: 3,
    first: integrationTests(['cluster-operations', 'cluster-servers', 'cluster\\.']),
  },
  {
    name: 'npm-package',
    match: integrationTests(['npm-package']),
    groups: ['slow', 'integration'],
    beside: 'clusters',
  },
  { name: 'upgrade', match: /^test\/stacks\/upgrade\./, groups: ['ci-stacks'] },
  // Last, because this suite leaves the background suites no idle time.
  {
    name: 'long-integration',
    match: /^test\/integration\//,
    groups: ['slow', 'integration'],
    jobs: 4,
    first: integrationTests(['cis-profile', 'isolation', 'lost-disk', 'matrix', 'postgresql']),
  },
  // Hours in all: `npm run test:stacks` runs them one by one.
  { name: 'other-systems', match: /^test\/stacks\//, groups: [] },
];

/** Run a second time, because containerd and HAProxy are configured by their version. */
const hostSelection: Run & Pick<Suite, 'groups'> = {
  name: 'host-stack',
  files: [
    'test/integration/kubelet/registry.test.ts',
    'test/integration/ingress/ingress-annotations.test.ts',
    'test/integration/ingress/connections.test.ts',
  ],
  groups: ['ci-stacks'],
  stack: 'host',
  jobs: 2,
  partsInCi: 3,
  beside: 'upgrade',
};

/** The integration tests, except those of installations that use the host's programs, the emulated one of IPVS, and the power cuts, which use both. */
const onShippedStack =
  /^test\/integration\/(?!installation\/|network\/proxy-ipvs\.|kubelet\/(host-containerd|power-cuts)\.)/;

export const stackOf = (run: Run, file: string): Stack => run.stack ?? (onShippedStack.test(file) ? 'shipped' : 'host');

const suiteOf = (file: string): Suite | undefined => suites.find(({ match }) => match.test(file));
const isTest = (file: string): boolean => file.endsWith('.test.ts');

function filesOf(suite: Suite, tests: readonly string[]): string[] {
  const rank = (file: string): number => (suite.first?.test(file) ? 0 : 1);
  return tests.filter((file) => suiteOf(file) === suite).sort((a, b) => rank(a) - rank(b));
}

/** Whether the tests of `run` need more of the host than those of `npm test` do. */
export const needsAllPrograms = ({ files, path }: Run): boolean =>
  path !== undefined || files.some((file) => !suiteOf(file)?.groups.includes('quick'));

/**
 * Returns what to run for the arguments of `npm test`: `--stack=`, and names of suites, of groups and of files. `files` are the project's.
 * Throws on an unknown name, and on a test file that no suite would run.
 */
export function planRuns(args: readonly string[], files: readonly string[]): Run[] {
  const stack = stacks.find((name) => args.includes(`--stack=${name}`));
  const wanted = args.filter((word) => stack === undefined || word !== `--stack=${stack}`);
  if (wanted.some((word) => word.startsWith('--stack'))) throw new Error('give either --stack=host or --stack=shipped');
  const tests = files.filter(isTest);
  const known = suites.flatMap((suite) => [
    { ...suite, files: filesOf(suite, tests) },
    ...(suite.name === hostSelection.beside ? [hostSelection] : []),
  ]);
  const names = new Set(known.flatMap(({ name, groups }) => [name, ...groups]));
  const selected = wanted.length === 0 ? ['quick'] : wanted.filter((word) => names.has(word));
  const named = [...new Set(wanted.filter((word) => !names.has(word)))];

  const unknown = named.filter((file) => !files.includes(file));
  if (unknown.length > 0)
    throw new Error(`no such file or suite: ${unknown.join(', ')}; the suites are ${[...names].join(', ')}`);
  const strays = tests.filter((file) => suiteOf(file) === undefined);
  if (selected.length > 0 && strays.length > 0)
    throw new Error(`in no suite: ${strays.join(', ')}; move the file, or add a row to scripts/test/suites.ts`);

  const runs: Run[] = known.filter(({ name, groups }) => [name, ...groups].some((word) => selected.includes(word)));
  const extra = named.filter((file) => !runs.some((run) => run.files.includes(file)));
  for (const suite of new Set(extra.map(suiteOf)))
    runs.push({
      name: suite?.name ?? 'other files',
      files: extra.filter((file) => suiteOf(file) === suite),
      precompiled: suite?.precompiled,
    });
  return runs.filter((run) => run.files.length > 0).map((run) => (stack ? { ...run, stack } : run));
}

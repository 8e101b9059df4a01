/** `npm run test:mistakes`: scores `balsactl why` on generated mistakes. docs/internals/testing.md has the options. */
import { cpSync, existsSync, mkdirSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { enterPrivateNetwork } from '../../harness/private-network.ts';
import { requireRoot } from '../../harness/test-node.ts';
import { type Cluster, prepare, startCluster } from './cluster.ts';
import { type Mistake, mistakeOf, numbersOf, runtimes, titleOf } from './mistakes.ts';
import { tryManifests, tryNodes } from './phases.ts';
import { findingsOf, tableOf } from './report.ts';
import { isMiss, type Result } from './trial.ts';

const { values } = parseArgs({
  options: {
    seed: { type: 'string', default: '1' },
    mistakes: { type: 'string', default: '100' },
    replay: { type: 'string' },
    only: { type: 'string', default: '' },
    runtime: { type: 'string' },
    settle: { type: 'string', default: '60' },
    jobs: { type: 'string', default: '24' },
    dist: { type: 'string', default: 'dist' },
    balsactl: { type: 'string', multiple: true },
    out: { type: 'string', default: 'build/mistakes' },
    keep: { type: 'boolean' },
  },
});
for (const name of ['seed', 'mistakes', 'settle', 'jobs'])
  if (!/^[1-9]\d*$/.test(values[name])) throw new Error(`--${name} takes a positive number`);
if (!/^\d+(,\d+)*$/.test(values.replay ?? '0')) throw new Error('--replay takes numbers with commas between them');
if (![undefined, ...runtimes].includes(values.runtime)) throw new Error(`--runtime takes ${runtimes.join(' or ')}`);
const balsactls = (values.balsactl ?? [join(values.dist, 'balsactl.js')]).map((path) => resolve(path));
for (const path of balsactls) if (!existsSync(path)) throw new Error(`${path} does not exist`);
const only = new RegExp(values.only);
const out = resolve(values.out);
requireRoot();
await prepare();
enterPrivateNetwork(import.meta.url);
mkdirSync(out, { recursive: true });

const log = (line: string): void => void process.stdout.write(`${new Date().toISOString().slice(11, 19)} ${line}\n`);

function* chosen(numbers: readonly number[]): Generator<Mistake> {
  for (const number of numbers) {
    const generated = mistakeOf(number);
    const mistake = { ...generated, runtime: values.runtime ?? generated.runtime };
    if (only.test(titleOf(mistake))) yield mistake;
  }
}

const results: Result[] = [];
function onResult(result: Result): void {
  const { mistake, outcome, ...rest } = result;
  results.push(result);
  const marks = rest.scores.map((score) => (isMiss(mistake, score) ? 'MISS' : 'ok'));
  log(`${[outcome, ...marks].join(' ').padEnd(14)} ${titleOf(mistake)}`);
  const record = { title: titleOf(mistake), outcome, words: mistake.words, ...rest };
  if (outcome !== 'refused' || rest.detail !== '')
    writeFileSync(join(out, `${mistake.number}.json`), JSON.stringify(record, null, 2));
}

async function tryAll(cluster: Cluster): Promise<void> {
  const options = {
    balsactls,
    settleMs: Number(values.settle) * 1000,
    jobs: Number(values.jobs),
    keeps: values.keep,
    onResult,
  };
  if (values.replay !== undefined) {
    const mistakes = [...chosen(values.replay.split(',').map(Number))];
    await tryManifests(
      cluster,
      mistakes.filter(({ kind }) => kind !== 'stopped'),
      options,
    );
    await tryNodes(
      cluster,
      mistakes.filter(({ kind }) => kind === 'stopped'),
      options,
    );
    return;
  }
  const { untouched, manifests, nodes } = numbersOf(Number(values.seed));
  // A small run has fewer mistakes of nodes too.
  const stopped = [...chosen(nodes)].slice(
    0,
    values.only === '' ? 2 * Math.floor(Number(values.mistakes) / 25) : undefined,
  );
  await tryManifests(cluster, chosen([...untouched, ...manifests]), options, Number(values.mistakes) - stopped.length);
  await tryNodes(cluster, stopped, options);
}

function report(): void {
  results.sort((a, b) => a.mistake.number - b.mistake.number);
  const sections = (describe: (build: number) => string): string[] =>
    balsactls.map((path, i) => `== ${path}\n\n${describe(i)}\n`);
  const text = [...sections((i) => findingsOf(results, i).join('\n\n')), ...sections((i) => tableOf(results, i))].join(
    '\n',
  );
  writeFileSync(join(out, 'report.txt'), text);
  log(`the report and all answers are in ${out}\n\n${text}`);
}

async function keep({ environment }: Cluster): Promise<void> {
  const variables = Object.entries(environment).map(([name, value]) => `'${name}=${value}'`);
  const enter = `exec nsenter --target=${process.pid} --net --mount --wd="$PWD" env ${variables.join(' ')} "$@"`;
  writeFileSync(join(out, 'enter'), `#!/bin/sh\n${enter}\n`, { mode: 0o755 });
  for (const { mistake, scores } of results)
    if (scores.length > 0 && isMiss(mistake, scores[0]))
      log(`kept: why ${mistake.application.top} -n ${mistake.namespace}`);
  log(`${out}/enter <command> runs beside the cluster, with KUBECONFIG=${environment['KUBECONFIG']}`);
  log(`kill ${process.pid} removes the cluster`);
  await delay(2 ** 31 - 1);
}

const handlers: (() => Promise<void>)[] = [];
let cleaning: Promise<void> | undefined;
const cleanUp = (): Promise<void> =>
  (cleaning ??= (async () => {
    for (const handler of handlers.reverse()) await handler();
  })());
for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => void cleanUp().then(() => process.exit(130)));
process.on('unhandledRejection', (error) => {
  // Trials fail while the cluster is removed under them.
  if (cleaning === undefined) log(`${error.stack}`);
  void cleanUp().then(() => process.exit(1));
});
try {
  const cluster = await startCluster({ teardown: (handler) => handlers.push(handler) }, values.dist, balsactls[0]);
  handlers.push(async () => {
    for (const [i, { log }] of cluster.nodes.entries())
      if (existsSync(log)) cpSync(log, join(out, `node-${i + 1}.log`));
  });
  log('the cluster runs');
  await tryAll(cluster);
  report();
  if (values.keep) await keep(cluster);
} finally {
  await cleanUp();
}
process.exit(findingsOf(results, 0).length === 0 ? 0 : 1);

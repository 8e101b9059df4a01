/** `npm run test:volumes`: faults in every step of backups, restores, moves, imports and growth, under a real PostgreSQL. docs/internals/testing.md has the options. */
import { execFileSync } from 'node:child_process';
import { cpSync, existsSync, mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { errorMessage } from '../../../daemon/lib/errors.ts';
import { shippedStack } from '../../../scripts/test/shipped-stack.ts';
import { programsIn, requireRoot } from '../../harness/test-node.ts';
import { Random } from '../simulation/random.ts';
import { faults } from './faults.ts';
import { Site } from './site.ts';
import { allTrials, parseTrial, runTrial } from './trial.ts';

const { values: options } = parseArgs({
  options: {
    seed: { type: 'string', default: '1' },
    minutes: { type: 'string', default: '0' },
    only: { type: 'string', default: '' },
    trials: { type: 'string' },
    dist: { type: 'string', default: 'dist' },
  },
});
if (!/^[1-9]\d*$/.test(options.seed) || !(Number(options.minutes) >= 0))
  throw new Error('--seed and --minutes take numbers, and seeds begin at 1');
const chosen = allTrials.filter((name) => new RegExp(options.only).test(name));
const listed = options.trials?.split(',');
const isKnown = (text: string): boolean => allTrials.includes(text.replace(/:\d+:(plain|sized)$/, ''));
if (chosen.length === 0 || listed?.every(isKnown) === false) throw new Error(`the trials are ${allTrials.join(' ')}`);
requireRoot();
if (process.ppid !== 1) throw new Error('this needs namespaces of its own: use npm run test:volumes');
mkdirSync('/run/netns', { recursive: true });
execFileSync('mount', ['-t', 'tmpfs', 'tmpfs', '/run/netns']);
// As under systemd. The mounts have no peers outside.
execFileSync('mount', ['--make-rshared', '/']);

const fileSystems = ['btrfs', 'xfs', 'ext4'] as const;
const trialsPerSeed = 10;
const shuffler = new Random(0);
/** Each seed takes the next few, so consecutive seeds leave none out. */
const shuffled = chosen
  .map((name) => ({ name, rank: shuffler.below(2 ** 32) }))
  .sort((a, b) => a.rank - b.rank)
  .map(({ name }) => name);

function trialsOf(seed: number, random: Random): string[] {
  const first = (seed - 1) * trialsPerSeed;
  const names = listed ?? Array.from({ length: trialsPerSeed }, (_, i) => shuffled[(first + i) % shuffled.length]);
  return names.map((name) => {
    const percent = random.pick([0, 100, random.between(1, 99), random.between(1, 99)]);
    // A backup of a sized volume freezes its file system, and no process.
    const databases = name.endsWith('-frozen') ? ['plain'] : ['plain', 'sized'];
    const database = name.startsWith('grow:') ? 'sized' : random.pick(databases);
    return allTrials.includes(name) ? `${name}:${percent}:${database}` : name;
  });
}

const end = Date.now() + Number(options.minutes) * 60_000;
const passed: string[] = [];
const failed: string[] = [];

async function saveLogs(site: Site, directory: string): Promise<void> {
  mkdirSync(directory, { recursive: true });
  for (const { node } of site.machines) if (existsSync(node.log)) cpSync(node.log, join(directory, `${node.name}.log`));
  const objects = await site.server.tryKubectl(['describe', 'pods,pvc,pv'], { timeout: 20_000 });
  writeFileSync(join(directory, 'objects.txt'), objects.stdout);
  const logs = await site.server.tryKubectl(['logs', '-l', 'app', '--prefix', '--tail=100'], { timeout: 20_000 });
  writeFileSync(join(directory, 'postgres.log'), logs.stdout);
}

async function runSeed(seed: number): Promise<void> {
  const log = (line: string): void => console.log(`${new Date().toISOString().slice(11, 19)} seed ${seed}: ${line}`);
  const setting = { servers: seed % 4 === 0 ? 3 : 1, fileSystem: fileSystems[seed % 3] } as const;
  log(`${setting.servers} of 3 nodes are servers; volumes on ${setting.fileSystem}`);
  const site = new Site({ ...setting, programs: programsIn(options.dist, 'node'), log });
  const interrupt = (): void => void site.destroy().finally(() => process.exit(130));
  process.once('SIGINT', interrupt).once('SIGTERM', interrupt);
  const random = new Random(seed);
  let current = 'the start';
  try {
    await site.start();
    for (current of trialsOf(seed, random)) {
      log(current);
      const trial = parseTrial(current);
      await runTrial(site, trial, random);
      passed.push(`${trial.operation}:${trial.step}:${trial.fault}`);
      if (Number(options.minutes) > 0 && Date.now() > end) break;
    }
  } catch (error) {
    failed.push(`seed ${seed}, ${current}`);
    log(`FAILED ${current}, with logs in build/volumes/${seed}: ${errorMessage(error)}`);
    await saveLogs(site, `build/volumes/${seed}`);
  }
  await site.destroy();
  process.off('SIGINT', interrupt).off('SIGTERM', interrupt);
}

/** How often each fault has hit each step without harm. */
function printTable(): void {
  for (const step of new Set(chosen.map((name) => name.replace(/:[^:]*$/, '')))) {
    const counts = Object.keys(faults).flatMap((fault) => {
      const count = passed.filter((name) => name === `${step}:${fault}`).length;
      return count === 0 ? [] : [`${fault} ${count}`];
    });
    if (counts.length > 0) console.log(`${step.padEnd(20)} ${counts.join(', ')}`);
  }
  console.log(`${new Set(passed).size} of ${chosen.length} pairs of step and fault were hit`);
}

const stacks = { host: { ...process.env }, shipped: { ...process.env, ...(await shippedStack()) } };
let seed = Number(options.seed);
do {
  for (const name of Object.keys(process.env)) delete process.env[name];
  Object.assign(process.env, seed % 5 === 0 ? stacks.host : stacks.shipped);
  await runSeed(seed++);
} while (Date.now() < end);
printTable();
console.log([...failed.map((what) => `FAILED ${what}`), `${passed.length} passed, ${failed.length} failed`].join('\n'));
process.exit(failed.length === 0 ? 0 : 1);

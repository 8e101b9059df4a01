// A trial, such as move:Install:cut-source-offline:100:plain, hits one step of a volume operation with a fault while
// two databases take writes. They must keep every acknowledged row and pass pg_amcheck, and a volume's processes must
// never run on two nodes. The seed chooses the file system, and one server or three. Any 38 consecutive seeds cover all
// pairs of step and fault. Restores use the commands that the guide and balsactl print, and half of those in place are
// of a third database, which has two claims.
import { execFileSync } from 'node:child_process';
import { cpSync, existsSync, mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { errorMessage } from '../../../daemon/lib/errors.ts';
import { shippedStack } from '../../../scripts/test/shipped-stack.ts';
import { type Scope, withCleanUp } from '../../bench/common/clean-up.ts';
import { ownProcesses } from '../../harness/own-host.ts';
import { programsIn } from '../../harness/test-node.ts';
import { enterNamespaces } from '../namespaces.ts';
import { finish, log, optionsOf, refuse, seedsOf } from '../program.ts';
import { Random } from '../simulation/random.ts';
import { faults } from './faults.ts';
import { VolumeSite } from './site.ts';
import { allTrials, parseTrial, runTrial } from './trial.ts';

const options = optionsOf('volumes');
const chosen = allTrials.filter((name) => options.only.test(name));
const listed = options.trials;
const isKnown = (text: string): boolean => allTrials.includes(text.replace(/:\d+:(plain|sized|split)$/, ''));
if (chosen.length === 0 || listed?.every(isKnown) === false) refuse(`the trials are ${allTrials.join(' ')}`);
const stacks = { host: { ...process.env }, shipped: { ...process.env, ...(await shippedStack()) } };
enterNamespaces(import.meta.url, '--net', ...ownProcesses);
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
  const drawn = Array.from({ length: trialsPerSeed }, (_, i) => shuffled[(first + i) % shuffled.length]);
  // Conversions come last, because other trials need a volume that is a plain directory.
  const names = listed ?? drawn.sort((a, b) => Number(a.startsWith('convert:')) - Number(b.startsWith('convert:')));
  return names.map((name) => {
    const percent = random.pick([0, 100, random.between(1, 99), random.between(1, 99)]);
    // A backup of a sized volume freezes its file system, and no process.
    const databases = name.endsWith('-frozen') ? ['plain'] : ['plain', 'sized'];
    if (name.startsWith('restore:')) databases.push('split', 'split');
    const database = name.startsWith('grow:') ? 'sized' : random.pick(databases);
    return allTrials.includes(name) ? `${name}:${percent}:${database}` : name;
  });
}

const end = Date.now() + options.minutes * 60_000;
const passed: string[] = [];
const failed: string[] = [];

async function saveLogs(site: VolumeSite, directory: string): Promise<void> {
  mkdirSync(directory, { recursive: true });
  for (const { node } of site.machines) if (existsSync(node.log)) cpSync(node.log, join(directory, `${node.name}.log`));
  const objects = await site.server.tryKubectl(['describe', 'pods,pvc,pv'], { timeout: 20_000 });
  writeFileSync(join(directory, 'objects.txt'), objects.stdout);
  const logs = await site.server.tryKubectl(['logs', '-l', 'app', '--prefix', '--tail=100'], { timeout: 20_000 });
  writeFileSync(join(directory, 'postgres.log'), logs.stdout);
}

async function runSeed(scope: Scope, seed: number): Promise<void> {
  const setting = { servers: seed % 4 === 0 ? 3 : 1, fileSystem: fileSystems[seed % 3] } as const;
  log(`seed ${seed}: ${setting.servers} of 3 nodes are servers; volumes on ${setting.fileSystem}`);
  const site = new VolumeSite(scope, { ...setting, programs: programsIn(options.dist, 'node'), log });
  const random = new Random(seed);
  let current = 'the start';
  try {
    await site.start();
    for (current of trialsOf(seed, random)) {
      log(current);
      const trial = parseTrial(current);
      await runTrial(site, trial, random);
      passed.push(`${trial.operation}:${trial.step}:${trial.fault}`);
      if (options.minutes > 0 && Date.now() > end) break;
    }
  } catch (error) {
    failed.push(`seed ${seed}, ${current}`);
    log(`FAILED ${current}, with logs in ${options.out}/${seed}: ${errorMessage(error)}`);
    await saveLogs(site, `${options.out}/${seed}`);
  }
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

for (const seed of seedsOf(options)) {
  for (const name of Object.keys(process.env)) delete process.env[name];
  Object.assign(process.env, seed % 5 === 0 ? stacks.host : stacks.shipped);
  await withCleanUp((scope) => runSeed(scope, seed));
}
printTable();
console.log([...failed.map((what) => `FAILED ${what}`), `${passed.length} passed, ${failed.length} failed`].join('\n'));
finish(failed.length === 0);

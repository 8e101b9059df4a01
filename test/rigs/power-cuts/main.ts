// Cuts the power of real nodes at seeded moments, and boots them: see docs/internals/testing.md.
import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, readlinkSync, rmSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { parseArgs } from 'node:util';
import { errorMessage } from '../../../daemon/lib/errors.ts';
import { shippedStack } from '../../../scripts/test/shipped-stack.ts';
import { Random } from '../simulation/random.ts';
import { boot, type Cut, cutsOf } from './cuts.ts';
import { operations } from './operations.ts';
import { Site } from './site.ts';

const { values: options } = parseArgs({
  options: {
    cuts: { type: 'string' },
    seed: { type: 'string', default: '1' },
    within: { type: 'string', default: '2' },
    operations: { type: 'string' },
    'keep-going': { type: 'boolean', default: false },
  },
});
const chosen = options.operations?.split(',') ?? Object.keys(operations);
if (chosen.some((name) => !Object.hasOwn(operations, name)))
  throw new Error(`--operations takes some of ${Object.keys(operations)}`);
for (const name of ['cuts', 'seed', 'within'] as const)
  if (!/^\d+$/.test(options[name] ?? '0')) throw new Error(`--${name} takes a whole number`);
if (readlinkSync('/proc/self/ns/mnt') === readlinkSync(`/proc/${process.ppid}/ns/mnt`))
  throw new Error(
    'this mounts over /var/lib/cni, so it needs a mount namespace of its own: use npm run test:power-cuts',
  );
mkdirSync('/run/netns', { recursive: true });
execFileSync('mount', ['-t', 'tmpfs', 'tmpfs', '/run/netns']);

const count = { passed: 0, failed: 0 };
const isOver = (): boolean =>
  count.passed + count.failed >= Number(options.cuts ?? Infinity) || (count.failed > 0 && !options['keep-going']);

async function fail(site: Site, seed: number, error: unknown, cut?: Cut): Promise<void> {
  count.failed++;
  const directory = join('build/power-cuts', `${seed}-${basename(cut?.image ?? 'uncut', '.img')}`);
  console.log(`FAILED seed ${seed}, ${cut?.moment ?? 'without a cut'}: see ${directory}\n${errorMessage(error)}`);
  mkdirSync(directory, { recursive: true });
  for (const role of ['server', 'joiner'] as const)
    writeFileSync(join(directory, `${role}.log`), site[role].tail(1000));
  writeFileSync(join(directory, 'pods.txt'), (await site.server.tryKubectl(['describe', 'pods'])).stdout);
  const files = [cut?.image ?? [], join(site.server.dataDir, 'containerd/containerd.log')].flat();
  for (const file of files.filter(existsSync)) execFileSync('cp', ['--sparse=always', file, directory]);
}

/** Copies the disk many times in one life of the nodes, and then boots each copy. */
async function runLife(site: Site, seed: number): Promise<void> {
  const random = new Random(seed);
  const upgrades = chosen.includes('upgrade') && (!chosen.includes('first-start') || seed % 3 === 0);
  const later = Object.keys(operations).slice(2);
  const life = [upgrades ? 'upgrade' : 'first-start', ...later.filter((name) => chosen.includes(name))];
  const cuts: Cut[] = [];
  await site.setUp();
  for (const [index, name] of life.entries()) {
    const isChosen = chosen.includes(name);
    const found = await cutsOf(site, name, life.slice(0, index), isChosen ? Number(options.within) : 0, random);
    if (isChosen) cuts.push(...found);
  }
  for (const cut of cuts) {
    if (isOver()) return;
    await site.powerOff();
    await boot(site, cut).then(
      () => console.log(`ok ${++count.passed} seed ${seed}, ${cut.moment}`),
      (error) => fail(site, seed, error, cut),
    );
    rmSync(cut.image);
  }
}

const ownEnvironment = { ...process.env };
let seed = Number(options.seed);
do {
  for (const name of Object.keys(process.env)) delete process.env[name];
  Object.assign(process.env, ownEnvironment);
  if (seed % 2 === 0) Object.assign(process.env, await shippedStack());
  console.log(`seed ${seed}: ${execFileSync('containerd', ['--version'], { encoding: 'utf8' }).trim()}`);
  const site = new Site();
  const interrupt = (): void => void site.destroy().finally(() => process.exit(1));
  process.once('SIGINT', interrupt).once('SIGTERM', interrupt);
  await runLife(site, seed).catch((error) => fail(site, seed, error));
  await site.destroy();
  process.off('SIGINT', interrupt).off('SIGTERM', interrupt);
  seed++;
} while (options.cuts !== undefined && !isOver());
console.log(`${count.passed} passed, ${count.failed} failed`);
process.exit(count.failed === 0 ? 0 : 1);

import { existsSync } from 'node:fs';
import { build } from 'esbuild';
import t from 'tap';
import { runCommand } from '../harness/commands.ts';
import { typeScriptFlags } from '../harness/typescript-flags.ts';
import { parseOptions } from './options.ts';
import { rigs } from './table.ts';

const run = (line: string, BALSA_TEST_SEED?: string) =>
  runCommand(process.execPath, [...typeScriptFlags, 'test/rigs/main.ts', ...line.split(' ')], {
    env: { ...process.env, BALSA_TEST_SEED },
  });

t.setTimeout(300_000);

t.test('each rig has its subjects, takes the arguments of the full run, and finds all that it imports', async (t) => {
  for (const rig of rigs) {
    for (const subject of rig.subjects) t.ok(existsSync(`test/integration/${subject}`), `${rig.name}: ${subject}`);
    for (const args of rig.fullRun) t.doesNotThrow(() => parseOptions(rig, args), `${rig.name} ${args.join(' ')}`);
  }
  const stdin = { contents: rigs.map(({ file }) => `import './${file}';`).join(''), resolveDir: 'test/rigs' };
  await t.resolves(build({ stdin, bundle: true, write: false, format: 'esm', platform: 'node', packages: 'external' }));
});

t.test('the command lists the rigs, explains one, and refuses what it does not take', async (t) => {
  t.match(await run('--help'), { code: 0, stdout: /^ {2}raft +a simulation/m });
  t.match(await run('power-cuts --help'), { code: 0, stdout: /page cache.*--within <whole number>/s });
  t.match(await run('rafts'), { code: 2, stderr: 'there is no rig rafts' });
  t.match(await run('raft --dist=.'), { code: 2, stderr: "Unknown option '--dist'" });
  t.match(await run('raft --seed=0'), { code: 2, stderr: '--seed takes <number from 1>' });
});

t.test('the seed comes from --seed, from the environment, or by chance', async (t) => {
  t.match(await run('raft --seed=3 --seeds=2', '7'), { code: 0, stderr: '--seed 3\n', stdout: /^2 schedules/ });
  t.match(await run('raft', '7'), { code: 0, stderr: '--seed 7\n', stdout: /^1 schedules/ });
  t.match(await run('raft --variant=x'), { code: 2, stderr: /--seed [1-9]\d{0,6}\n"x" is none of/ });
});

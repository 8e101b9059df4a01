import { join } from 'node:path';
import t from 'tap';
import { seed } from '../../../../daemon/lib/testing/seed.ts';
import { runCommand } from '../../../harness/commands.ts';
import { sampleInCi } from '../../../harness/short-form.ts';
import { typeScriptFlags } from '../../../harness/typescript-flags.ts';
import { variants } from './variants.ts';

t.setTimeout(30 * 60_000);

/** In a process of its own, because a run replaces the timers. Returns all that it prints. */
async function simulate(...args: string[]): Promise<string> {
  const main = join(import.meta.dirname, '../../main.ts');
  const { stdout, stderr } = await runCommand(process.execPath, [...typeScriptFlags, main, 'control-plane', ...args]);
  return stdout + stderr;
}

for (const first of sampleInCi([0, 7, 14], 3).map((offset) => seed + offset))
  t.test(`seven seeds from ${first} hold, and the first and the last repeat their runs alone`, async (t) => {
    const output = await simulate('--seeds', '7', '--seed', `${first}`);
    t.match(output, /^7 runs, \d+ writes, 0 violations$/m);
    t.ok(Number(/runs, (\d+) writes/.exec(output)?.[1]) > 3500, 'the workloads are busy');
    t.equal(new Set(output.match(/digest \w+/g)).size, 7, 'each seed has a run of its own');
    // Seed 1 deletes volumes, for which the kubelet starts a program.
    for (const index of [0, 6])
      t.equal((await simulate('--seed', `${first + index}`)).split('\n')[0], output.split('\n')[index]);
  });

for (const { name, breaks, from = 1 } of sampleInCi(variants, 4)) {
  t.test(`the variant ${name} is caught`, async (t) => {
    t.match(await simulate('--variant', name, '--seed', `${from}`, '--seeds', '100'), `"${breaks}" is broken`);
  });
}

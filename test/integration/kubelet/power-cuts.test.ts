import t from 'tap';
import { runCommand } from '../../harness/commands.ts';
import { sampleInCi } from '../../harness/short-form.ts';
import { requireRoot } from '../../harness/test-node.ts';

/** A few cuts of `npm run rig -- power-cuts`. An odd seed runs on the host's containerd, an even one on the shipped one. */
requireRoot();
t.setTimeout(900_000);
t.jobs = 1;

const runs = [
  { args: ['--seed=1', '--within=0', '--operations=pod-start'], cuts: 1 },
  { args: ['--seed=2', '--within=0', '--operations=repair,pull'], cuts: 2 },
];

for (const { args, cuts } of sampleInCi(runs, 2))
  t.test(args.join(' '), async (t) => {
    const result = await runCommand('npm', ['run', '-s', 'rig', '--', 'power-cuts', ...args]);
    t.match(result, { code: 0, stdout: `\n${cuts} passed, 0 failed` });
  });

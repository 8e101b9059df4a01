import t from 'tap';
import { seed } from '../../../daemon/lib/testing/seed.ts';
import { runCommand } from '../../harness/commands.ts';
import { requireRoot } from '../../harness/test-node.ts';

/** The short form of `npm run rig -- damage`. */
requireRoot();
t.setTimeout(900_000);

const outcomes = {
  'missing:store/db/active': 'whole',
  'unreadable:pki/ca.key': 'move it away, then restore the snapshot',
};

const args = [
  `--seed=${seed}`,
  '--layouts=single-node',
  '--without-rotation',
  '--timeout=240',
  `--only=^(${Object.keys(outcomes).join('|')})$`,
];
const { code, stdout, stderr } = await runCommand(process.execPath, [
  ...process.execArgv,
  'test/rigs/main.ts',
  'damage',
  ...args,
]);
t.equal(code, 0, 'every trial passes', { stdout, stderr });
for (const [pair, outcome] of Object.entries(outcomes)) t.match(stdout, `${pair}: ${outcome}\n`);

import t from 'tap';
import { seed } from '../../../daemon/lib/testing/seed.ts';
import { sampleInCi } from '../../harness/short-form.ts';
import { requireRoot } from '../../harness/test-node.ts';
import { runSequence } from '../../rigs/chaos/operations/sequence.ts';

/** The short form of `npm run rig -- operations`. */
requireRoot();
t.setTimeout(900_000);
t.jobs = 1;

const sequences = {
  'an agent through a promotion, a reset, restores, a rotation and its removal':
    'join:4,promote:4:700,snapshot:1,reset:1,restore:1,rotate-ca:1,restore:1,remove:4',
  'servers that return after a reset and rotations, are cloned, move, go back to an old disk image and leave':
    'join:2,join:3:1000,taken-address:1,reset-and-rotate:1,second-address:2,clone:2,image:3,rotate-secrets:1,old-image:3,leave:1',
};

for (const [title, steps] of sampleInCi(Object.entries(sequences), 2))
  await t.test(title, (t) =>
    t.resolves(runSequence(t, { seed, steps: steps.split(','), log: (line) => t.comment(line) })),
  );

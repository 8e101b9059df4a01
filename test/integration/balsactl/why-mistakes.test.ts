// The short form of `npm run rig -- mistakes`: the first mistakes of one seed, and the applications untouched.
import { join } from 'node:path';
import t from 'tap';
import { seed } from '../../../daemon/lib/testing/seed.ts';
import { inPrivateNetwork } from '../../harness/private-network.ts';
import { sampleInCi } from '../../harness/short-form.ts';
import { requireRoot } from '../../harness/test-node.ts';
import { prepare, startUsersCluster } from '../../rigs/mistakes/cluster.ts';
import { mistakeOf, numbersOf } from '../../rigs/mistakes/mistakes.ts';
import { tryManifests } from '../../rigs/mistakes/phases.ts';
import { failuresOf, tableOf } from '../../rigs/mistakes/report.ts';

requireRoot();
await prepare();
const dist = join(import.meta.dirname, '../../../dist');

if (inPrivateNetwork(t, import.meta.url))
  await t.test('why names generated mistakes, its commands do no harm, and it raises no false alarm', async (t) => {
    t.setTimeout(290_000);
    const balsactl = `${dist}/balsactl.js`;
    const cluster = await startUsersCluster(t, dist, balsactl);
    const { manifests, untouched } = numbersOf(seed);
    const mistakes = sampleInCi(manifests.slice(0, 11), 2);
    const results = [];
    const options = { balsactls: [balsactl], settleMs: 100_000, jobs: 20, onResult: (result) => results.push(result) };
    await tryManifests(cluster, [...mistakes, ...sampleInCi(untouched, 3)].map(mistakeOf), options);
    t.comment(tableOf(results, 0));
    const broken = results.filter(({ outcome }) => outcome === 'breaks');
    t.ok(broken.length >= Math.floor(mistakes.length / 2), 'the sample breaks applications');
    t.same(failuresOf(results, seed === 1), []);
  });

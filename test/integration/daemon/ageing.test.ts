import t from 'tap';
import { seed } from '../../../daemon/lib/testing/seed.ts';
import { sampleInCi } from '../../harness/short-form.ts';
import { requireRoot } from '../../harness/test-node.ts';
import { Baseline } from '../../rigs/ageing/baseline.ts';
import { startProbedNodes } from '../../rigs/ageing/cluster.ts';
import { activities, runRound } from '../../rigs/ageing/round.ts';
import { minutesUntilProbed } from '../../rigs/ageing/vanished-client.ts';
import { Random } from '../../rigs/simulation/random.ts';

/** The short form of `npm run rig -- ageing`. */
requireRoot();
t.setTimeout(900_000);

const cluster = await startProbedNodes(t);
const baseline = new Baseline(cluster);
await baseline.take();
const random = new Random(seed);
const names = sampleInCi(Object.keys(activities), 2);

for (const round of [1, 2])
  await t.test(`round ${round}`, async (t) => {
    t.same(await runRound(cluster, round, names, random), [], 'every activity works');
    t.same(await baseline.compare(), [], 'nothing has grown');
    t.comment(baseline.summary());
  });

await t.test('every port probes a silent client within minutes', async (t) => {
  const minutes = await minutesUntilProbed(cluster, cluster.server);
  for (const port of [6443, 6440, 2379, 2380, 10250, 10256]) t.ok(minutes.has(port), `port ${port} is tried`);
  t.same(
    [...minutes].filter(([, found]) => found > 2),
    [],
  );
});

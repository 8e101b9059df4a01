// A refused option ends the process with exit code 2, and so fails this test.
import t from 'tap';
import { clusterOptions, clusterScaleOptions } from './options.ts';

t.test('`cluster` takes the parts and options of every release', async (t) => {
  const { parts, runCount, shapes, large } = clusterOptions([
    ...['--only=balsa,kubernetes,tenfold,large', '--nodes=7', '--deployments=8', '--replicas=9', '--runs=2'],
    ...['--large-nodes=70', '--large-deployments=80', '--limit=60'],
  ]);
  t.same([...parts], ['balsa', 'kubernetes', 'tenfold', 'large']);
  t.equal(runCount, 2);
  t.match(shapes, [{ nodes: 7, deployments: 8, replicas: 9, limitSeconds: 60 }]);
  t.match(large, { nodes: 70, deployments: 80, replicas: 9, lastPhase: 'up', limitSeconds: 60 });
});

t.test('`large` has 150,000 pods, and runs when it is named or sized', async (t) => {
  t.match(clusterOptions(['--only=large']).large, { nodes: 5000, deployments: 3000, replicas: 50 });
  t.ok(clusterOptions(['--large-nodes=70']).parts.has('large'));
  t.notOk(clusterOptions([]).parts.has('large'));
});

t.test('`cluster-scale` takes the parts and options of every release', async (t) => {
  const options = clusterScaleOptions([
    '--only=agent,failover,etcd,policy,ladder',
    ...['--sizes=20,10', '--failover-nodes=5', '--limit=60'],
  ]);
  t.same([...options.parts], ['agent', 'failover', 'etcd', 'policy', 'ladder']);
  t.match(options, { sizes: [10, 20], failoverNodes: 5, setUp: { limitSeconds: 60 } });
});

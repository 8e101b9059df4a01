import { existsSync, mkdirSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { up } from './clusters.ts';
import { realCluster } from './real/real-cluster.ts';
import { simulatedCluster } from './simulated-cluster.ts';
import { ClusterState } from './state.ts';

t.test('up keeps the volumes of a cluster that has lost its cluster.json', async (t) => {
  process.env['TMPDIR'] = t.testdir();
  for (const kind of [realCluster, simulatedCluster]) Object.assign(kind, { start: async () => '', stop() {} });
  const state = new ClusterState('swept');
  state.create();
  const volume = join(state.directory, 'node-2/var/lib/balsa-dev/local-path/pvc-1_default_data');
  mkdirSync(volume, { recursive: true });
  await t.rejects(up('swept', {}), /its volumes are in .*balsactl dev down --name swept/);
  t.ok(existsSync(volume));
});

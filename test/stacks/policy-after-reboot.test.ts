import { mkdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { pod } from '../../daemon/apimachinery/testing/objects.ts';
import { cutPower } from '../harness/reboot.ts';
import { createTestCluster, eventually, requireRoot } from '../harness/test-node.ts';

requireRoot();
t.setTimeout(900_000);

t.test('a pod is isolated from its first packet on, also at the new address that a reboot gives it', async (t) => {
  const cluster = createTestCluster(t, 1);
  const [node] = cluster.nodes;
  const shared = join(node.directory, 'shared');
  mkdirSync(shared);
  // Nothing listens there: a packet that gets out is refused at once.
  const script = `timeout 2 wget -O- http://${cluster.outside().address}/ 2>&1 | grep -c refused >>/shared/$HOSTNAME; exec sleep 9999`;
  const container = { command: ['sh', '-c', script], volumeMounts: [{ name: 'shared', mountPath: '/shared' }] };
  const volumes = [{ name: 'shared', hostPath: { path: shared } }];
  const probingPod = (name: string) =>
    pod(name, { image: 'balsa.local/demo:v1', container, volumes }, { labels: { name } });
  const spec = { podSelector: { matchLabels: { name: 'isolated' } }, policyTypes: ['Egress'] };
  const policy = { apiVersion: 'networking.k8s.io/v1', kind: 'NetworkPolicy', metadata: { name: 'deny' }, spec };
  const gotOut = (name: string, starts: number) =>
    eventually(
      `start ${starts} of ${name}`,
      () => readFileSync(join(shared, name), 'utf8').split('\n')[starts - 1] || undefined,
      240_000,
    );

  await node.start(240_000);
  await eventually('the pods are created', () => node.apply(policy, probingPod('isolated'), probingPod('free')));
  t.same([await gotOut('isolated', 1), await gotOut('free', 1)], ['0', '1']);
  await cutPower(node);
  await node.start(240_000);
  t.same([await gotOut('isolated', 2), await gotOut('free', 2)], ['0', '1']);
});

import t from 'tap';
import { pod } from '../../apimachinery/testing/objects.ts';
import { delayedClass } from '../../apimachinery/testing/storage-objects.ts';
import {
  events,
  nodes,
  persistentvolumeclaims,
  persistentvolumes,
  pods,
  storageclasses,
} from '../../apimachinery/types/resources.ts';
import { bindCompleted, selectedNode } from '../../apimachinery/volume-match.ts';
import { FakeClient } from '../../client/testing/fake-client.ts';
import { until } from '../../lib/testing/eventually.ts';
import { ManualClock } from '../../lib/testing/manual-clock.ts';
import { startTestScheduler } from '../testing/test-scheduler.ts';

const claimKey = { namespace: 'x', name: 'data' };
const nodeNames = ['n1', 'n2', 'n3'];

const podWithVolumes = (name: string, volumes = [{ name: 'v', persistentVolumeClaim: { claimName: 'data' } }]) =>
  pod(name, { containers: [{ name: 'c', image: 'app' }], volumes }, { namespace: 'x' });

const volumeOn = (name: string) => ({
  metadata: { name },
  spec: {
    storageClassName: 'late',
    nodeAffinity: {
      required: { nodeSelectorTerms: [{ matchExpressions: [{ key: 'host', operator: 'In', values: [name] }] }] },
    },
  },
});

/** Starts a scheduler that finds `count` pods of one unbound claim. */
async function start(t, count: number, volumes = []) {
  const clock = new ManualClock();
  const client = new FakeClient({ clock });
  const status = { allocatable: { cpu: '1', memory: '1Gi', pods: '250' } };
  client.seed(nodes, ...nodeNames.map((name) => ({ metadata: { name, labels: { host: name } }, status })));
  client.seed(storageclasses, delayedClass('late'));
  client.seed(persistentvolumeclaims, { metadata: claimKey, spec: { storageClassName: 'late' } });
  client.seed(persistentvolumes, ...volumes);
  client.seed(pods, ...Array.from({ length: count }, (_, i) => podWithVolumes(`p${i}`)));
  const { stop } = await startTestScheduler(client, clock);
  t.teardown(stop);
  await client.settle();
  return {
    client,
    selected: async () => (await client.get(persistentvolumeclaims, claimKey)).metadata.annotations?.[selectedNode],
    bindTo(volumeName: string) {
      const patch = { metadata: { annotations: { [bindCompleted]: 'yes' } }, spec: { volumeName } };
      return client.patch(persistentvolumeclaims, claimKey, patch, { type: 'merge' });
    },
    async podsAfter(ms: number) {
      await client.settle();
      clock.advance(ms);
      await client.settle();
      return (await client.list(pods)).items;
    },
    stop,
  };
}

t.test('pods that wait for a provisioner hold up neither other pods nor the stop', async (t) => {
  const { client, stop } = await start(t, 210);
  await client.create(pods, podWithVolumes('plain', []));
  await until(async () => Boolean((await client.get(pods, { namespace: 'x', name: 'plain' })).spec.nodeName));
  await t.resolves(stop());
});

t.test('a pod that waits for a provisioner says so', async (t) => {
  const { client, podsAfter, selected } = await start(t, 1);
  const messages = async () => (await client.list(events)).items.map(({ message }) => message);
  await podsAfter(9000);
  t.strictSame(await messages(), []);
  await podsAfter(1000);
  await until(async () => (await messages()).length > 0);
  t.strictSame(await messages(), [`Waiting for a volume for PersistentVolumeClaim data on node ${await selected()}`]);
});

t.test('the wait ends after ten minutes, and with its node', async (t) => {
  const { client, podsAfter, selected } = await start(t, 1);
  const messageAfter = async (ms: number) => (await podsAfter(ms))[0].status.conditions[0].message;
  t.match(await messageAfter(600_000), 'timed out waiting for PVC "data"');
  await podsAfter(10_000);
  await client.delete(nodes, { name: await selected() });
  t.match(await messageAfter(1000), 'failed to get node');
});

t.test('a pod goes to the volume that is reserved for its claim', async (t) => {
  const reserved = volumeOn('n3');
  reserved.spec.claimRef = claimKey;
  const { bindTo, podsAfter, selected } = await start(t, 1, [volumeOn('n1'), reserved]);
  t.equal(await selected(), undefined);
  await bindTo('n3');
  t.match(await podsAfter(0), [{ spec: { nodeName: 'n3' } }]);
});

t.test('pods that share a new claim all go to the node of its volume', async (t) => {
  for (const where of ['selected', 'elsewhere', 'existing']) {
    const { client, bindTo, podsAfter, selected } = await start(
      t,
      3,
      where === 'existing' ? nodeNames.map(volumeOn) : [],
    );
    t.equal(client.actions.filter(({ verb }) => verb === 'patch').length, 1, 'one decision is written');
    const taken = (await client.list(persistentvolumes)).items.find(({ spec }) => spec.claimRef);
    const chosen = taken?.metadata.name ?? (await selected());
    const home = where === 'elsewhere' ? nodeNames.find((name) => name !== chosen) : chosen;
    await bindTo(home);
    await client.settle();
    if (taken === undefined) await client.create(persistentvolumes, volumeOn(home));
    await podsAfter(1000);
    t.same(
      (await podsAfter(2000)).map(({ spec }) => spec.nodeName),
      [home, home, home],
      where,
    );
  }
});

t.test('a pod on a deleted Node keeps its ReadWriteOncePod claim until the pod is gone', async (t) => {
  const { bindTo, client, podsAfter } = await start(t, 0, [{ metadata: { name: 'anywhere' }, spec: {} }]);
  const patch = { spec: { accessModes: ['ReadWriteOncePod'] } };
  await client.patch(persistentvolumeclaims, claimKey, patch, { type: 'merge' });
  await bindTo('anywhere');
  await client.settle();
  await client.create(pods, podWithVolumes('first'));
  const [first] = await podsAfter(0);
  await client.delete(nodes, { name: first.spec.nodeName });
  await client.settle();
  await client.create(pods, podWithVolumes('second'));
  const [, second] = await podsAfter(1000);
  t.equal(second.spec.nodeName, undefined);
  t.match(second.status?.conditions, [{ message: 'ReadWriteOncePod access mode already in-use' }]);
  await client.delete(pods, { namespace: 'x', name: 'first' }, { gracePeriodSeconds: 0 });
  t.match(await podsAfter(10_000), [{ metadata: { name: 'second' }, spec: { nodeName: /^n\d$/ } }]);
});

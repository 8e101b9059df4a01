import t from 'tap';
import { claim, delayedClass } from '../../../apimachinery/testing/storage-objects.ts';
import {
  nodes,
  persistentvolumeclaims,
  persistentvolumes,
  storageclasses,
} from '../../../apimachinery/types/resources.ts';
import { selectedNode } from '../../../apimachinery/volume-match.ts';
import { TestCluster } from '../../../controllers/testing/test-cluster.ts';
import { classPathsAnnotation, freeSpaceAnnotation } from '../rules/free-space.ts';

const localClass = (name: string, parameters) => delayedClass(name, { provisioner: 'balsa.io/local-path', parameters });

async function start(t) {
  const cluster = new TestCluster({ controllers: ['persistentvolume-binder-controller'] });
  const room = JSON.stringify([{ directories: ['/disk'], freeBytes: 2 ** 30 }]);
  const annotations = { [freeSpaceAnnotation]: room };
  cluster.client.seed(nodes, { metadata: { name: 'new', annotations } }, { metadata: { name: 'old' } });
  cluster.client.seed(storageclasses, localClass('firm', { path: '/disk', enforceSize: 'true' }));
  await cluster.start();
  t.teardown(() => cluster.stop());
  return cluster;
}

t.test('nodes that report their room learn the path of each class', async (t) => {
  const cluster = await start(t);
  const told = async () => {
    await cluster.advance(1);
    return (await cluster.all(nodes)).map(({ metadata }) => metadata.annotations?.[classPathsAnnotation]);
  };
  t.strictSame(await told(), ['["/disk"]', undefined]);
  await cluster.client.create(storageclasses, localClass('a', { path: '/another//' }));
  await cluster.client.create(storageclasses, { ...localClass('csi', { path: '/share' }), provisioner: 'nfs' });
  t.strictSame(await told(), ['["/another","/disk"]', undefined]);
  for (const name of ['a', 'firm']) await cluster.client.delete(storageclasses, { name });
  t.strictSame(await told(), [undefined, undefined]);
});

t.test('an enforced claim for a node without room is handed back to the scheduler', async (t) => {
  const cluster = await start(t);
  const metadata = { annotations: { [selectedNode]: 'new' } };
  for (const [name, size] of Object.entries({ large: '2Gi', small: '100Mi' }))
    await cluster.client.create(persistentvolumeclaims, claim(name, { storageClassName: 'firm', size }, metadata));
  await cluster.advance(1);
  const selected = (await cluster.all(persistentvolumeclaims)).map(
    ({ metadata }) => metadata.annotations[selectedNode],
  );
  t.strictSame(selected, [undefined, 'new']);
  t.strictSame(
    (await cluster.all(persistentvolumes)).map(({ spec }) => spec.claimRef.name),
    ['small'],
  );
  t.match((await cluster.eventTexts()).join(), /ProvisioningFailed node new does not have enough free space in \/disk/);
});

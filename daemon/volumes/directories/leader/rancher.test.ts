import { dirname } from 'node:path';
import t from 'tap';
import { claim as claimOf, delayedClass } from '../../../apimachinery/testing/storage-objects.ts';
import {
  configmaps,
  deployments,
  nodes,
  persistentvolumeclaims,
  persistentvolumes,
  storageclasses,
} from '../../../apimachinery/types/resources.ts';
import { selectedNode, storageProvisioner } from '../../../apimachinery/volume-match.ts';
import { TestCluster } from '../../../controllers/testing/test-cluster.ts';

const [balsa, rancher] = ['balsa.io/local-path', 'rancher.io/local-path'];

async function start(t, options: object = { k3sNames: true }) {
  const controllers = ['persistentvolume-binder-controller'];
  const cluster = new TestCluster({ controllers, localPathDirectory: '/default', ...options });
  const classes = { plain: {}, ssd: { nodePath: '/ssd', pathPattern: '{{ .PVC.Name }}' } };
  for (const [name, parameters] of Object.entries(classes))
    cluster.client.seed(storageclasses, delayedClass(name, { provisioner: rancher, parameters }));
  await cluster.start();
  t.teardown(() => cluster.stop());
  /** The claim's provisioner, and the directory that holds its volume. */
  const outcome = async (name: string) => {
    await cluster.advance(1);
    const { metadata } = await cluster.client.get(persistentvolumeclaims, { namespace: 'default', name });
    const volume = (await cluster.all(persistentvolumes)).find(({ spec }) => spec.claimRef.name === name);
    return [metadata.annotations[storageProvisioner], volume && dirname(volume.spec.hostPath.path)];
  };
  const claim = async (name: string, storageClassName = 'plain', node = 'a') => {
    const annotations = { [selectedNode]: node };
    await cluster.client.create(persistentvolumeclaims, claimOf(name, { storageClassName }, { annotations }));
    return outcome(name);
  };
  return { cluster, claim, outcome, events: async () => (await cluster.eventTexts()).join('\n') };
}

const provisioner = (name: string, args: string[] = []) => ({
  metadata: { namespace: 'storage', name },
  spec: { template: { spec: { containers: [{ image: 'rancher/local-path-provisioner:v0.0.32', args }] } } },
});

t.test("Balsa serves the classes of Rancher's provisioner while that is not installed", async (t) => {
  const { cluster, claim, outcome, events } = await start(t);
  t.same(await claim('first', 'ssd'), [balsa, '/ssd/balsa-claims']);
  t.match(await events(), /FieldIgnored .*the class has pathPattern, without effect/);
  await cluster.client.create(deployments, provisioner('chart', ['--provisioner-name', 'cluster.local/other']));
  t.same(await claim('second'), [balsa, '/default']);
  await cluster.client.create(deployments, provisioner('real'));
  await cluster.advance(1);
  t.same(await claim('third'), [rancher, undefined]);
  await cluster.client.delete(deployments, { namespace: 'storage', name: 'real' });
  t.same(await outcome('third'), [balsa, '/default']);
});

t.test('an earlier cluster, or one without the provisioner, leaves them alone', async (t) => {
  const earlier = await start(t, {});
  t.same(await earlier.claim('data'), [rancher, undefined]);
  t.match(await earlier.events(), /k3s-names=true/);
  t.same(await (await start(t, { k3sNames: true, withoutLocalPath: true })).claim('data'), [rancher, undefined]);
});

t.test('local-path-config chooses the directory', async (t) => {
  const { cluster, claim, outcome, events } = await start(t);
  const metadata = { namespace: 'kube-system', name: 'local-path-config' };
  await cluster.client.create(configmaps, { metadata, data: { 'config.json': '{"sharedFileSystemPath":"/nfs"}' } });
  t.same(await claim('early'), [balsa, undefined]);
  t.match(await events(), /ProvisioningFailed .*local-path-config: .*sharedFileSystemPath/);
  await cluster.client.create(deployments, provisioner('too-late'));
  const nodePathMap = [
    { node: 'DEFAULT_PATH_FOR_NON_LISTED_NODES', paths: ['/var/lib/rancher/k3s/storage'] },
    { node: 'a', paths: ['/mnt/a'] },
    { node: 'diskless', paths: [] },
  ];
  await cluster.client.update(configmaps, { metadata, data: { 'config.json': JSON.stringify({ nodePathMap }) } });
  await cluster.advance(100);
  t.same(await outcome('early'), [balsa, '/mnt/a/balsa-claims'], 'a claim keeps its provisioner, and is retried');
  await cluster.client.delete(deployments, { namespace: 'storage', name: 'too-late' });
  t.same(await claim('other', 'plain', 'b'), [balsa, '/default'], 'not where k3s-uninstall.sh deletes');
  t.same(await claim('nowhere', 'plain', 'diskless'), [balsa, undefined]);
});

t.test("a user's Deployment that looks like the provisioner takes no claim", async (t) => {
  const { cluster, claim } = await start(t);
  cluster.client.review = async (_, review) => {
    const { user, resourceAttributes } = review.spec;
    t.same(resourceAttributes, { verb: 'create', resource: 'persistentvolumes' });
    return { ...review, status: { allowed: user === 'system:serviceaccount:storage:default' } };
  };
  await cluster.client.create(deployments, { ...provisioner(''), metadata: { namespace: 'team', name: 'fake' } });
  await cluster.advance(1);
  t.same(await claim('first'), [balsa, '/default']);
  await cluster.client.create(deployments, provisioner('real'));
  await cluster.advance(1);
  t.same(await claim('second'), [rancher, undefined]);
});

t.test("a node that the claim's user has selected must be in the class's allowedTopologies", async (t) => {
  const { cluster, claim, events } = await start(t);
  for (const name of ['a', 'b']) await cluster.client.create(nodes, { metadata: { name, labels: { disk: name } } });
  const allowedTopologies = [{ matchLabelExpressions: [{ key: 'disk', values: ['a'] }] }];
  await cluster.client.create(storageclasses, delayedClass('on-a', { provisioner: balsa, allowedTopologies }));
  await cluster.advance(1);
  t.same(await claim('allowed', 'on-a', 'a'), [balsa, '/default']);
  t.same(await claim('elsewhere', 'on-a', 'b'), [balsa, undefined]);
  t.same(await claim('unknown', 'on-a', 'c'), [balsa, undefined]);
  t.match(await events(), /ProvisioningFailed .*not in the allowedTopologies of on-a/);
});

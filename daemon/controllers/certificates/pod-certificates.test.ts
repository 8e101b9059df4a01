import t from 'tap';
import { clustertrustbundles, podcertificaterequests } from '../../apimachinery/types/resources.ts';
import { soon } from '../../lib/testing/eventually.ts';
import { startInProcessCluster } from '../../node/testing/in-process-cluster.ts';
import { unpublishedCas } from '../../pki/ca-rotation/pods.ts';
import { createCa, issue } from '../../transport/tls/certificate.ts';
import { stepOf } from '../../transport/tls/rotation-step.ts';
import { controllerRows } from '../controller-table.ts';
import { TestCluster } from '../testing/test-cluster.ts';

t.test("the API server's CAs are the only bundle of their signer, also after a rotation", async (t) => {
  const [first, second] = [await createCa('first', new Date()), await createCa('second', new Date())];
  const leaf = await issue(first, { commonName: 'leaf', usages: ['client'], days: 1 }, new Date());
  const rows = controllerRows.filter(({ name }) => name.includes('clustertrustbundle-publisher'));
  const rootCa = second.cert + first.cert + leaf.cert + first.cert;
  const cluster = await startInProcessCluster({ controllers: { rows, rootCa } });
  t.teardown(() => cluster.stop());
  const admin = cluster.api.clientFor({ name: 'admin', groups: ['system:masters'] });
  const published = () =>
    soon('the bundle', async () => {
      const { items } = await admin.list(clustertrustbundles);
      return items.length === 1 && items[0].spec.trustBundle === second.cert + first.cert && items[0];
    });

  const bundle = await published();
  t.match(bundle.metadata.name, /^kubernetes.io:kube-apiserver-serving:[0-9a-f]{24}$/);
  const earlier = {
    metadata: { name: 'kubernetes.io:kube-apiserver-serving:earlier' },
    spec: { ...bundle.spec, trustBundle: first.cert },
  };
  await admin.update(clustertrustbundles, { ...bundle, spec: earlier.spec });
  await admin.create(clustertrustbundles, earlier);
  t.equal((await published()).metadata.uid, bundle.metadata.uid);
  await admin.delete(clustertrustbundles, { name: bundle.metadata.name });
  await published();

  t.same(await unpublishedCas(admin, stepOf(second.cert, 'sign')), []);
  t.same(await unpublishedCas(admin, stepOf(second.cert, 'forget')), [
    { name: `clustertrustbundle ${bundle.metadata.name}` },
  ]);
});

t.test('a PodCertificateRequest is deleted after 15 minutes', async (t) => {
  await using cluster = new TestCluster({ controllers: ['podcertificaterequest-cleaner-controller'] });
  await cluster.start();
  const { client, clock } = cluster;
  const namesAfter = async (minutes) => {
    await client.settle();
    clock.advance(minutes * 60_000);
    await client.settle();
    return (await client.list(podcertificaterequests)).items.map(({ metadata }) => metadata.name);
  };
  const create = (name) =>
    client.create(podcertificaterequests, { metadata: { namespace: 'default', name }, spec: {} });

  await create('older');
  t.same(await namesAfter(14), ['older']);
  await create('newer');
  t.same(await namesAfter(1), ['newer']);
  t.same(await namesAfter(14), []);
});

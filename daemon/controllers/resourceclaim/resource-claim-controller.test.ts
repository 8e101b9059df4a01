import t from 'tap';
import { apiError } from '../../apimachinery/api-error.ts';
import { claimFinalizer, consumerOf } from '../../apimachinery/resource-claims.ts';
import { pod } from '../../apimachinery/testing/objects.ts';
import { pods, resourceclaims, resourceclaimtemplates } from '../../apimachinery/types/resources.ts';
import { TestCluster } from '../testing/test-cluster.ts';

const namespace = 'x';
const spec = { devices: { requests: [{ name: 'r', exactly: { deviceClassName: 'gpu' } }] } };
const allocation = { devices: { results: [{ request: 'r', driver: 'd', pool: 'p', device: 'a' }] } };
const podWithClaim = (name, entry, nodeName) =>
  pod(name, { resourceClaims: [{ name: 'gpu', ...entry }], ...(nodeName && { nodeName }) }, { namespace });

async function start(t) {
  const cluster = new TestCluster({ controllers: ['resourceclaim-controller'] });
  await cluster.start();
  t.teardown(() => cluster.stop());
  const patchStatus = async (resource, name, status) => {
    await cluster.patchStatus(resource, { namespace, name }, status);
    await cluster.settle();
  };
  return { cluster, client: cluster.client, patchStatus };
}

t.test('a template gives a pod one claim, which goes when the pod has finished', async (t) => {
  const { cluster, client, patchStatus } = await start(t);
  const name = `${'n'.repeat(51)}.long`;
  const { metadata } = await client.create(pods, podWithClaim(name, { resourceClaimTemplateName: 'gpu' }));
  await cluster.settle();
  t.same(await cluster.eventTexts(), [
    'FailedResourceClaimCreation PodResourceClaim gpu: resource claim template "gpu" not found',
  ]);

  const allowStatus = client.react(({ resource, subresource }) => {
    if (resource === 'pods' && subresource === 'status') throw apiError('InternalError', 'not now');
  });
  await client.create(resourceclaimtemplates, {
    metadata: { namespace, name: 'gpu' },
    spec: { metadata: { labels: { a: 'b' }, annotations: { c: 'd' } }, spec },
  });
  await cluster.advance(2);
  allowStatus();
  await cluster.restart();
  const claims = await cluster.all(resourceclaims);
  t.equal(claims.length, 1, 'a retry makes no second claim');
  t.match(claims[0], {
    metadata: {
      name: /^n{51}-[0-9a-f]{10}$/,
      labels: { a: 'b' },
      annotations: { c: 'd', 'resource.kubernetes.io/pod-claim-name': 'gpu' },
      ownerReferences: [{ kind: 'Pod', uid: metadata.uid, controller: true }],
    },
    spec,
  });
  const { status } = await cluster.get(pods, `x/${name}`);
  t.same(status.resourceClaimStatuses, [{ name: 'gpu', resourceClaimName: claims[0].metadata.name }]);

  await cluster.patch(resourceclaims, claims[0].metadata, { metadata: { finalizers: [claimFinalizer] } });
  await patchStatus(resourceclaims, claims[0].metadata.name, { allocation, reservedFor: [consumerOf({ metadata })] });
  t.ok((await cluster.all(resourceclaims))[0].status.allocation);
  await patchStatus(pods, name, { phase: 'Succeeded' });
  t.same(await cluster.all(resourceclaims), []);
});

t.test('a shared claim is deallocated after its last consumer', async (t) => {
  const { cluster, client, patchStatus } = await start(t);
  const shared = async () => cluster.settle().then(() => cluster.get(resourceclaims, 'x/shared'));
  const consumers = async () => (await shared()).status.reservedFor?.map(({ name }) => name);
  const first = await client.create(pods, podWithClaim('first', { resourceClaimName: 'shared' }));
  await client.create(resourceclaims, {
    metadata: { namespace, name: 'shared', finalizers: ['other', claimFinalizer] },
    spec,
  });
  const stale = { ...consumerOf(first), uid: 'an-earlier-pod' };
  const foreign = { apiGroup: 'example.com', resource: 'jobs', name: 'job', uid: 'job' };
  await patchStatus(resourceclaims, 'shared', {
    allocation,
    devices: [{ device: 'a' }],
    reservedFor: [stale, consumerOf(first), foreign],
  });
  t.same(await consumers(), ['first', 'job']);

  await client.create(pods, podWithClaim('pinned', { resourceClaimName: 'shared' }, 'n1'));
  t.same(await consumers(), ['first', 'job', 'pinned'], 'a pod that bypasses the scheduler is added');
  await client.delete(pods, { namespace, name: 'first' });
  await client.delete(pods, { namespace, name: 'pinned' }, { gracePeriodSeconds: 30 });
  t.same(await consumers(), ['job', 'pinned'], 'a terminating pod still runs');
  await patchStatus(resourceclaims, 'shared', { reservedFor: (await shared()).status.reservedFor.slice(1) });
  await client.delete(pods, { namespace, name: 'pinned' }, { gracePeriodSeconds: 0 });
  const { status, metadata } = await shared();
  t.same([status, metadata.finalizers], [{}, ['other']]);
});

t.test('an allocated claim without consumers stays until it is deleted', async (t) => {
  const { cluster, client, patchStatus } = await start(t);
  await client.create(resourceclaims, { metadata: { namespace, name: 'idle', finalizers: [claimFinalizer] }, spec });
  await patchStatus(resourceclaims, 'idle', { allocation });
  t.match(await cluster.get(resourceclaims, 'x/idle'), {
    metadata: { finalizers: [claimFinalizer] },
    status: { allocation },
  });
  await client.delete(resourceclaims, { namespace, name: 'idle' });
  await cluster.settle();
  t.same(await cluster.all(resourceclaims), []);
});

t.test('a claim that was made is recorded after its template is gone', async (t) => {
  const { cluster, client } = await start(t);
  const allowStatus = client.react(({ subresource }) => {
    if (subresource === 'status') throw apiError('InternalError', 'not now');
  });
  await client.create(resourceclaimtemplates, { metadata: { namespace, name: 'gpu' }, spec: { spec } });
  await client.create(pods, podWithClaim('p', { resourceClaimTemplateName: 'gpu' }));
  await cluster.settle();
  await client.delete(resourceclaimtemplates, { namespace, name: 'gpu' });
  allowStatus();
  await cluster.restart();
  const [{ metadata }] = await cluster.all(resourceclaims);
  t.match(await cluster.get(pods, 'x/p'), {
    status: { resourceClaimStatuses: [{ resourceClaimName: metadata.name }] },
  });
});

t.test('a deleted claim is made again at once', async (t) => {
  const { cluster, client } = await start(t);
  await client.create(resourceclaimtemplates, { metadata: { namespace, name: 'gpu' }, spec: { spec } });
  await client.create(pods, podWithClaim('p', { resourceClaimTemplateName: 'gpu' }));
  await cluster.settle();
  const [{ metadata }] = await cluster.all(resourceclaims);
  await client.delete(resourceclaims, { namespace, name: metadata.name });
  await cluster.settle();
  t.not((await cluster.get(resourceclaims, `x/${metadata.name}`)).metadata.uid, metadata.uid);
});

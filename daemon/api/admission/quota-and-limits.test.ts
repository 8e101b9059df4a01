import t from 'tap';
import { pod } from '../../apimachinery/testing/objects.ts';
import { claim } from '../../apimachinery/testing/storage-objects.ts';
import type { LimitRangeItem, ResourceQuota } from '../../apimachinery/types/core-v1.ts';
import {
  limitranges,
  persistentvolumeclaims,
  pods,
  resourcequotas,
  serviceaccounts,
  services,
} from '../../apimachinery/types/resources.ts';
import { serveApi } from '../testing/serve-api.ts';

const { client } = await serveApi(t);
const namespace = 'default';
const outcome = (promise: Promise<unknown>) =>
  promise.then(
    () => 'done',
    (error: Error) => error.message,
  );
const podWithResources = (name: string, resources?: object) =>
  pod(name, { containers: [{ name: 'c', image: 'i', ...(resources && { resources }) }] }, { namespace });
const createPod = (name: string, resources?: object) => outcome(client.create(pods, podWithResources(name, resources)));

await client.create(serviceaccounts, { metadata: { namespace, name: 'default' } });

/** A quota as the controller leaves it after its first count. */
async function quota(name: string, hard: Record<string, string>, used: Record<string, string>): Promise<void> {
  await client.create(resourcequotas, { metadata: { namespace, name }, spec: { hard } });
  const status = { hard, used };
  await client.patch(resourcequotas, { namespace, name }, { status }, { type: 'merge', subresource: 'status' });
}
const used = async (name: string) =>
  ((await client.get(resourcequotas, { namespace, name })) as ResourceQuota).status?.used;

t.test('a quota lets through what it has left, also when many ask at once', async (t) => {
  await quota('few', { pods: '3' }, { pods: '0' });
  const outcomes = await Promise.all([1, 2, 3, 4, 5].map((n) => createPod(`p${n}`)));
  t.equal(outcomes.filter((text) => text === 'done').length, 3);
  t.same(await used('few'), { pods: '3' });
  t.equal(
    await createPod('more'),
    'pods "more" is forbidden: exceeded quota: few, requested: pods=1, used: pods=3, limited: pods=3',
  );
  await client.delete(resourcequotas, { namespace, name: 'few' });
});

t.test('a quota of amounts wants them stated', async (t) => {
  await quota(
    'amounts',
    { 'requests.cpu': '1', 'limits.memory': '1Gi' },
    { 'requests.cpu': '0', 'limits.memory': '0' },
  );
  t.equal(
    await createPod('unstated'),
    'pods "unstated" is forbidden: failed quota: amounts: must specify limits.memory for: c; requests.cpu for: c',
  );
  const whole = (name: string, resources: object) =>
    client.create(
      pods,
      { metadata: { name, namespace }, spec: { resources, containers: [{ name: 'c', image: 'i' }] } },
      { dryRun: true },
    );
  await t.rejects(whole('partly', { requests: { cpu: '1m' } }), /must specify limits.memory for: c$/);
  await t.resolves(whole('wholly', { requests: { cpu: '1m' }, limits: { memory: '1Mi' } }));
  const resources = { requests: { cpu: '600m' }, limits: { memory: '100Mi' } };
  t.equal(await createPod('first', resources), 'done');
  t.same(await used('amounts'), { 'requests.cpu': '600m', 'limits.memory': '100Mi' });
  t.equal(
    await createPod('second', resources),
    'pods "second" is forbidden: exceeded quota: amounts, requested: requests.cpu=600m, used: requests.cpu=600m, limited: requests.cpu=1',
  );
  await client.delete(resourcequotas, { namespace, name: 'amounts' });
});

t.test('an update that takes more is charged', async (t) => {
  await quota('ports', { 'services.nodeports': '0', services: '5' }, { 'services.nodeports': '0', services: '0' });
  const service = await client.create(services, {
    metadata: { namespace, name: 's' },
    spec: { ports: [{ port: 80 }] },
  });
  const text = await outcome(client.update(services, { ...service, spec: { ...service.spec, type: 'NodePort' } }));
  t.match(
    text,
    'exceeded quota: ports, requested: services.nodeports=1, used: services.nodeports=0, limited: services.nodeports=0',
  );
  await client.delete(resourcequotas, { namespace, name: 'ports' });
});

t.test('limit ranges fill in what is missing and refuse what is out of range', async (t) => {
  const limits = [
    { type: 'Container', default: { memory: '64Mi' }, defaultRequest: { cpu: '50m' }, max: { memory: '128Mi' } },
  ];
  await client.create(limitranges, { metadata: { namespace, name: 'range' }, spec: { limits } });
  const filled = await client.create(pods, podWithResources('filled'));
  t.match(filled.spec.containers[0]!.resources, { limits: { memory: '64Mi' }, requests: { cpu: '50m' } });
  t.match(filled.metadata.annotations, {
    'kubernetes.io/limit-ranger':
      'LimitRanger plugin set: cpu, memory request for container c; memory limit for container c',
  });
  t.equal(
    await createPod('greedy', { limits: { memory: '1Gi' } }),
    'pods "greedy" is forbidden: maximum memory usage per Container is 128Mi, but limit is 1Gi',
  );
});

t.test('limit ranges of whole pods count sidecars and what the pod itself asks for', async (t) => {
  await client.delete(limitranges, { namespace, name: 'range' });
  const limits: LimitRangeItem[] = [
    { type: 'Pod', max: { cpu: '1' }, maxLimitRequestRatio: { cpu: '2' } },
    { type: 'PersistentVolumeClaim', min: { storage: '1Gi' }, max: { storage: '2Gi' } },
  ];
  await client.create(limitranges, { metadata: { namespace, name: 'whole' }, spec: { limits } });
  const amounts = (cpu: string) => ({ resources: { requests: { cpu }, limits: { cpu } } });
  const withSidecar = podWithResources('sidecar', amounts('600m').resources);
  withSidecar.spec.initContainers = [{ name: 's', image: 'i', restartPolicy: 'Always', ...amounts('500m') }];
  t.equal(
    await outcome(client.create(pods, withSidecar)),
    'pods "sidecar" is forbidden: maximum cpu usage per Pod is 1, but limit is 1100m',
  );
  const whole = podWithResources('whole');
  whole.spec.resources = { requests: { cpu: '100m' }, limits: { cpu: '300m' } };
  t.equal(
    await outcome(client.create(pods, whole)),
    'pods "whole" is forbidden: cpu max limit to request ratio per Pod is 2, but provided ratio is 3.000000',
  );
  t.match(
    await outcome(client.create(persistentvolumeclaims, claim('claim', { size: '3Gi' }))),
    'maximum storage usage per PersistentVolumeClaim is 2Gi, but request is 3Gi',
  );
  t.match(
    await outcome(client.create(persistentvolumeclaims, claim('claim', { size: '1Mi' }))),
    'minimum storage usage per PersistentVolumeClaim is 1Gi, but request is 1Mi',
  );
  await client.delete(limitranges, { namespace, name: 'whole' });
});

t.test('a resize is charged and limited like what is new', async (t) => {
  const small = { requests: { cpu: '100m' }, limits: { cpu: '500m' } };
  await client.create(pods, podWithResources('growing', small));
  await quota('cpu', { 'requests.cpu': '1' }, { 'requests.cpu': '100m' });
  const resize = (cpu: string) =>
    outcome(
      client.patch(
        pods,
        { namespace, name: 'growing' },
        { spec: { containers: [{ name: 'c', resources: { requests: { cpu }, limits: { cpu: '3' } } }] } },
        { type: 'strategic', subresource: 'resize' },
      ),
    );
  t.match(
    await resize('2'),
    'exceeded quota: cpu, requested: requests.cpu=1900m, used: requests.cpu=100m, limited: requests.cpu=1',
  );
  t.equal(await resize('300m'), 'done');
  t.same(await used('cpu'), { 'requests.cpu': '300m' });
  await client.delete(resourcequotas, { namespace, name: 'cpu' });
});

t.test('of several quotas none is charged when one refuses, and unknown amounts are named', async (t) => {
  await quota('wide', { pods: '50' }, { pods: '1' });
  await quota('tight', { 'count/pods': '0' }, { 'count/pods': '0' });
  t.match(await createPod('none'), 'exceeded quota: tight');
  t.same(await used('wide'), { pods: '1' });
  await client.delete(resourcequotas, { namespace, name: 'tight' });
  await quota('fresh', { pods: '5', 'count/pods': '5', services: '1' }, { pods: '0' });
  t.match(await createPod('none'), 'forbidden: status unknown for quota: fresh, resources: count/pods,pods');
  for (const name of ['wide', 'fresh']) await client.delete(resourcequotas, { namespace, name });
});

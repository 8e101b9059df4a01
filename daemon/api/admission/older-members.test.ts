import t from 'tap';
import { stringifyExact } from '../../apimachinery/exact-json.ts';
import { makeControllerReference } from '../../apimachinery/owner-reference.ts';
import { pod } from '../../apimachinery/testing/objects.ts';
import {
  devicetaintrules,
  horizontalpodautoscalers,
  nodes,
  pods,
  replicasets,
  resourceslices,
  serviceaccounts,
} from '../../apimachinery/types/resources.ts';
import { MemoryStore } from '../../store/memory-store.ts';
import { oneOfEach } from '../testing/objects.ts';
import { startTestingServer } from '../testing/server.ts';

const namespace = 'default';
const merge = { type: 'merge' };

async function started(t, store = new MemoryStore()) {
  const older = [];
  const { api, stop } = await startTestingServer({ store, settings: { olderServers: async () => older } });
  t.teardown(stop);
  const admin = api.clientFor({ name: 'admin', groups: ['system:masters'] });
  await admin.create(serviceaccounts, { metadata: { namespace, name: 'default' } });
  return { admin, older };
}

const withMode = (name, metadata = {}) =>
  pod(name, { volumes: [{ name: 'v', emptyDir: { mode: 0o700 } }] }, { namespace, uid: undefined, ...metadata });

t.test('a new field is refused while a server or a node runs 0.6.0', async (t) => {
  const { admin, older } = await started(t);
  older.push('s1');
  await admin.create(nodes, { metadata: { name: 'a1' }, status: { nodeInfo: { kubeletVersion: 'v1.36.0' } } });
  const message = /spec.volumes\[0\].emptyDir.mode needs Balsa 0.7.0 on every node.*: first upgrade or remove s1, a1$/;
  await t.rejects(admin.create(pods, withMode('p')), { message });

  const metrics = [{ type: 'External', external: { metric: { name: 'q' }, target: { type: 'Value', value: '1' } } }];
  const scaleTargetRef = { apiVersion: 'apps/v1', kind: 'Deployment', name: 'd' };
  const key = { namespace, name: 'h' };
  await admin.create(horizontalpodautoscalers, { metadata: key, spec: { scaleTargetRef, maxReplicas: 2, metrics } });
  const toZero = () => admin.patch(horizontalpodautoscalers, key, { spec: { minReplicas: 0 } }, merge);
  await t.rejects(toZero(), { message: /spec.minReplicas: 0 needs Balsa 0.7.0/ });

  older.pop();
  await t.rejects(admin.create(pods, withMode('p')), { message: /remove a1$/ });
  const status = { nodeInfo: { kubeletVersion: 'v1.38.0' } };
  await admin.patch(nodes, { name: 'a1' }, { status }, { ...merge, subresource: 'status' });
  await t.resolves(admin.create(pods, withMode('p')));
  t.match(await toZero(), { metadata: { generation: 2 }, spec: { minReplicas: 0 } });
});

t.test('what was accepted goes on, and defaults are no new fields', async (t) => {
  const { admin, older } = await started(t);
  await admin.create(pods, withMode('before'));
  older.push('s1');
  await t.resolves(admin.patch(pods, { namespace, name: 'before' }, { metadata: { labels: { a: 'b' } } }, merge));
  const owner = makeControllerReference(replicasets, { metadata: { name: 'r', uid: 'r' } });
  await t.resolves(admin.create(pods, withMode('replica', { ownerReferences: [owner] })));

  const probes = { livenessProbe: { httpGet: { port: 80 } }, readinessProbe: { grpc: { port: 81 } } };
  const spec = { containers: [{ name: 'c', image: 'i', ...probes }], volumes: [{ name: 'v', emptyDir: {} }] };
  await t.resolves(admin.create(pods, { metadata: { namespace, name: 'plain' }, spec }));
});

t.test('a new kind is stored, with a warning', async (t) => {
  const { admin, older } = await started(t);
  older.push('s1');
  const warnings = [];
  const rule = { metadata: { name: 'r' }, ...oneOfEach['resource.k8s.io/devicetaintrules'] };
  await admin.create(devicetaintrules, rule, { onWarning: (text) => warnings.push(text) });
  t.same(warnings, ['a DeviceTaintRule has no effect on a server with Balsa 0.6.0: upgrade s1']);
});

t.test(
  'what 0.6.0 has stored opens and can be edited, with the fields that have gone and without new defaults',
  async (t) => {
    const store = new MemoryStore();
    const { admin: first } = await started(t);
    const containers = [{ name: 'c', image: 'i', livenessProbe: { httpGet: { port: 80 } } }];
    const oldPod = structuredClone(
      await first.create(pods, { metadata: { namespace, name: 'x' }, spec: { containers } }),
    );
    delete oldPod.spec.containers[0].livenessProbe.httpGet.protocol;
    oldPod.status.nodeAllocatableResourceClaimStatuses = [{ resourceClaimName: 'c', resources: { cpu: '1' } }];
    const sample = { metadata: { name: 'x' }, ...oneOfEach['resource.k8s.io/resourceslices'] };
    const oldSlice = structuredClone(await first.create(resourceslices, sample));
    oldSlice.spec.devices[0].nodeAllocatableResourceMappings = { cpu: { allocationMultiplier: '1' } };
    for (const [path, { kind, apiVersion, metadata, ...rest }] of [
      ['pods/default/x', oldPod],
      ['resourceslices/x', oldSlice],
    ]) {
      const text = stringifyExact({ kind, apiVersion, metadata: { ...metadata, resourceVersion: undefined }, ...rest });
      await store.put({ key: Buffer.from(`/registry/${path}`), value: Buffer.from(text) });
    }

    const { admin } = await started(t, store);
    for (const [resource, key] of [
      [pods, { namespace, name: 'x' }],
      [resourceslices, { name: 'x' }],
    ]) {
      const edited = await admin.patch(resource, key, { metadata: { labels: { a: 'b' } } }, merge);
      t.same(edited.metadata.labels, { a: 'b' }, resource.kind);
      t.notMatch(JSON.stringify({ ...edited, metadata: undefined }), /nodeAllocatable/);
    }
  },
);

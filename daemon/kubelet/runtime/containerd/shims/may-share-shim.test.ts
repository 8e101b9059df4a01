import t from 'tap';
import { mayShareShim } from './may-share-shim.ts';

const podWith = (spec = {}, container = {}) => ({
  metadata: {},
  spec: { containers: [{ name: 'main', ...container }], ...spec },
});

t.test('an ordinary pod shares its shim', async (t) => {
  const volumes = ['projected', 'emptyDir', 'secret'].map((source) => ({ name: source, [source]: {} }));
  const container = { resources: { limits: { cpu: '100m', memory: '16Mi' } }, livenessProbe: { httpGet: {} } };
  t.ok(mayShareShim(podWith({ volumes }, container)));
});

const loners = {
  'a claim': podWith({ volumes: [{ name: 'data', persistentVolumeClaim: { claimName: 'data' } }] }),
  'a path of the host': podWith({ volumes: [{ name: 'data', hostPath: { path: '/mnt' } }] }),
  'an exec probe': podWith({}, { readinessProbe: { exec: { command: ['true'] } } }),
  "a sidecar's exec probe": podWith({ initContainers: [{ name: 'side', startupProbe: { exec: {} } }] }),
  'a low CPU limit': podWith({}, { resources: { limits: { cpu: '10m' } } }),
  'a low CPU limit for the pod': podWith({ resources: { limits: { cpu: '0.05' } } }),
  'a device': podWith({}, { resources: { limits: { 'nvidia.com/gpu': '1' } } }),
  'a ResourceClaim': podWith({ resourceClaims: [{ name: 'gpu' }] }),
  'a RuntimeClass': podWith({ runtimeClassName: 'kata' }),
  'a critical priority': podWith({ priority: 2_000_000_000 }),
};
t.test('a pod that could stall a neighbour, or suffer from one, has its own', async (t) => {
  for (const [trait, pod] of Object.entries(loners)) t.notOk(mayShareShim(pod), trait);
});

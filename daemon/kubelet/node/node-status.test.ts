import t from 'tap';
import { systemInfo } from './host-facts.ts';
import { differs, nodeStatus } from './node-status.ts';

const image = (...repoTags) => ({ repoDigests: [], repoTags, size: 5n });
const facts = (images, memory) => ({
  addresses: [],
  port: 10250,
  info: {},
  resources: { capacity: { memory }, allocatable: { memory } },
  images,
  features: {},
  pressures: {},
  volumesInUse: [],
});

t.test('a status is not written again for its order or spelling alone', async (t) => {
  const written = nodeStatus(facts([image('a:1', 'a:2'), image('b:1')], '1Gi'), {});
  const stored = { ...written, conditions: [...written.conditions, { type: 'NetworkUnavailable', status: 'False' }] };
  t.notOk(differs(stored, nodeStatus(facts([image('b:1'), image('a:2', 'a:1')], '1048576Ki'), stored)));
  t.ok(differs(stored, nodeStatus(facts([image('b:1')], '1Gi'), stored)));
  t.ok(differs(stored, nodeStatus({ ...facts([image('a:1', 'a:2'), image('b:1')], '1Gi'), problem: 'x' }, stored)));
});

t.test('a node reports no version of kube-proxy', async (t) => {
  t.equal(systemInfo('containerd://2.0.0', 'v1.34.0').kubeProxyVersion, '');
});

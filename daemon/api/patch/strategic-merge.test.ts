import t from 'tap';
import { applyStrategicMergePatch } from './strategic-merge.ts';

t.test('a replaced list has the order of the patch, with equal keys together', async (t) => {
  const [host, external, a, b] = ['Hostname', 'ExternalIP', 'InternalIP', 'InternalIP'].map((type, index) => ({
    type,
    address: String(index),
  }));
  const patch = { status: { addresses: [a, host, external, b, { $patch: 'replace' }] } };
  t.same(applyStrategicMergePatch({ status: { addresses: [external, host] } }, patch, 'io.k8s.api.core.v1.Node'), {
    status: { addresses: [a, b, host, external] },
  });
});

import t from 'tap';
import { kubectlLeftoverWarning } from './kubectl-leftovers.ts';

function warning(applied, manifest, stored = applied) {
  const text = typeof applied === 'string' ? applied : JSON.stringify(applied);
  const annotations = { 'kubectl.kubernetes.io/last-applied-configuration': text };
  return kubectlLeftoverWarning(manifest, { ...stored, metadata: { ...stored.metadata, annotations } });
}

t.test('a field or a list entry that only kubectl would remove is named', async (t) => {
  t.match(warning({ data: { a: '1', b: '2' } }, { data: { a: '1' } }), /^keeps \.data\.b from/);
  const env = [{ name: 'A' }, { name: 'B', value: '' }];
  t.match(warning({ env }, { env: env.slice(0, 1) }), /^keeps \.env\[1\]\.name and 1 more from/);
});

t.test('nothing else is', async (t) => {
  const data = { a: '1' };
  t.equal(warning({ data, metadata: { namespace: 'shop', annotations: {} } }, { data }), '', "kubectl's additions");
  t.equal(warning({ data }, {}, {}), '', 'the field has gone');
  t.equal(warning({ replicas: 1 }, {}, { replicas: 5 }), '', 'another client has set the field since');
  for (const text of ['', '{', 'null', '7', '['.repeat(50_000) + ']'.repeat(50_000)])
    t.equal(warning(text, {}, { data }), '', text.slice(0, 5));
});

t.test('a list entry is found by its merge key, wherever it has moved', async (t) => {
  const [a, b, c] = [{ name: 'A' }, { name: 'B' }, { name: 'C', value: '' }];
  t.match(warning({ env: [a, b, c] }, { env: [a, c] }), /^keeps \.env\[1\]\.name from/);
  t.match(warning({ env: [a] }, { env: [b] }, { env: [b, a] }), /^keeps \.env\[1\]\.name from/, 'a renamed entry');
  t.match(warning({ finalizers: ['a', 'b'] }, { finalizers: ['b'] }), /^keeps \.finalizers\[0\] from/);
  t.equal(warning({ env: [a, c] }, { env: [c, a] }), '', 'another order');
  const ports = [{ port: 53 }, { port: 53, protocol: 'UDP', name: 'dns' }];
  const stored = { ports: [{ port: 53, protocol: 'TCP' }, ports[1]] };
  t.match(warning({ ports }, { ports: ports.slice(1) }, stored), /^keeps \.ports\[0\]\.port from/);
});

t.test("a Secret's stringData counts as its data", async (t) => {
  const secret = (fields) => ({ apiVersion: 'v1', kind: 'Secret', ...fields });
  const stored = secret({ data: { a: btoa('1'), b: btoa('2') } });
  const asText = secret({ stringData: { a: '1', b: '2' } });
  t.equal(warning(stored, asText), '');
  t.equal(warning(asText, stored, stored), '');
  t.match(warning(stored, secret({ stringData: { a: '1' } })), /^keeps \.data\.b from/);
  t.equal(warning(asText, secret({ stringData: { a: '1' } }), stored), '', 'kubectl would keep that key too');
});

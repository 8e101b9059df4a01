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

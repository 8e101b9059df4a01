import t from 'tap';
import { caveatsOf } from './caveats.ts';

t.test('an undo that names a Secret for values again asks for a review of that Secret', async (t) => {
  for (const kind of ['HelmChart', 'HelmChartConfig']) {
    const spec = { valuesSecrets: [{ name: 'values' }] };
    const old = { apiVersion: 'helm.cattle.io/v1', kind, metadata: { namespace: 'team', name: 'app' }, spec };
    for (const present of [undefined, { ...old, spec: {} }])
      t.match(caveatsOf(old, old, present), [/Review them first: values/]);
    t.same(caveatsOf(old, old, old), []);
  }
});

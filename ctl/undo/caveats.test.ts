import t from 'tap';
import { caveatsAlone, caveatsOf } from './caveats.ts';

t.test('an undo that names a Secret for values again asks for a review of that Secret', async (t) => {
  for (const kind of ['HelmChart', 'HelmChartConfig']) {
    const spec = { valuesSecrets: [{ name: 'values' }] };
    const old = { apiVersion: 'helm.cattle.io/v1', kind, metadata: { namespace: 'team', name: 'app' }, spec };
    for (const present of [undefined, { ...old, spec: {} }])
      t.match(caveatsOf(old, old, present), [/Review them first: values/]);
    t.same(caveatsOf(old, old, old), []);
  }
});

t.test('an undo says that a GitOps controller may revert it', async (t) => {
  const configMap = (metadata = {}) => ({
    apiVersion: 'v1',
    kind: 'ConfigMap',
    metadata: { name: 'app', ...metadata },
  });
  const labels = { 'kustomize.toolkit.fluxcd.io/name': 'apps', 'kustomize.toolkit.fluxcd.io/namespace': 'flux-system' };
  const annotations = { 'argocd.argoproj.io/tracking-id': 'apps:/ConfigMap:default/app' };

  t.match(caveatsAlone(configMap(), configMap({ labels })), [/Kustomization flux-system\/apps .* may revert/]);
  t.match(caveatsAlone(configMap({ annotations }), undefined), [/^Argo CD .* may revert/]);
  t.same(caveatsAlone(configMap({ labels }), configMap()), [], 'not after Flux has let go of the object');
});

import t from 'tap';
import { excludesAnnotation, excludesClaim } from './velero-excludes.ts';

t.test("the annotation names the pod's volumes, not their claims", async (t) => {
  const claims = { cache: 'a', first: 'b', second: 'b', data: 'c' };
  const volumes = Object.entries(claims).map(([name, claimName]) => ({ name, persistentVolumeClaim: { claimName } }));
  const web = {
    metadata: { name: 'web', annotations: { [excludesAnnotation]: 'cache,first,c,tmp' } },
    spec: { volumes: [...volumes, { name: 'tmp', ephemeral: {} }] },
  };
  t.same(
    ['a', 'b', 'c', 'd', 'web-tmp'].filter((claim) => excludesClaim(web, claim)),
    ['a', 'web-tmp'],
  );
});

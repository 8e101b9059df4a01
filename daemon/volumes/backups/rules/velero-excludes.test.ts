import t from 'tap';
import { claimsExcludedBy, excludesAnnotation } from './velero-excludes.ts';

const withClaims = (claims: object, excludes?: string) => ({
  metadata: { name: 'web', namespace: 'shop', annotations: { [excludesAnnotation]: excludes } },
  spec: {
    volumes: Object.entries(claims).map(([name, claimName]) => ({ name, persistentVolumeClaim: { claimName } })),
  },
});

t.test("the annotation names a pod's volumes, and holds unless another use of the claim lacks it", async (t) => {
  const web = withClaims({ cache: 'a', first: 'b', second: 'b', data: 'c', shared: 'd' }, 'cache,first,c,shared');
  t.same([...claimsExcludedBy([web, withClaims({ shared: 'd' })])], ['shop/a']);
});

import t from 'tap';
import { localPathObject } from '../../directories/rules/volume.ts';
import { missingBackupsWarning } from './missing-backups.ts';

function warningFor(annotationsByClaim: Record<string, Record<string, string>>): string | undefined {
  const claims = Object.entries(annotationsByClaim).map(([name, annotations]) => ({
    metadata: { namespace: 'shop', name, uid: name, annotations },
    spec: {},
  }));
  const volumes = claims.map(({ metadata: { namespace, name, uid } }) => ({
    ...localPathObject(
      { volume: name, node: 'a', path: `/a/${name}_shop_${name}` },
      { claimRef: { namespace, name, uid } },
    ),
    status: { phase: 'Bound' },
  }));
  return missingBackupsWarning(volumes, claims, [])?.cause;
}

t.test('the warning names the claims that have not opted out', async (t) => {
  const cache = { 'balsa.io/backup': 'false' };
  t.equal(warningFor({}), undefined);
  t.equal(warningFor({ cache }), undefined);
  t.match(warningFor({ cache, db: {} }), /the files of shop\/db$/);
  t.match(warningFor({ e: {}, d: {}, c: {}, b: {}, a: {} }), /of shop\/a, shop\/b, shop\/c and 2 more$/);
});

import t from 'tap';
import { pod } from '../../apimachinery/testing/objects.ts';
import { mountsOverDeclaredVolumes } from './declared-volumes.ts';

const volumes = [
  { name: 'data', persistentVolumeClaim: { claimName: 'data' } },
  { name: 'scratch', emptyDir: {} },
];
const added = (declared: string[], ...volumeMounts: object[]) =>
  mountsOverDeclaredVolumes(pod('db', { volumes }), { name: 'db', volumeMounts }, declared);
const data = { name: 'data', mountPath: '/var/lib/db/' };

t.test("an image's VOLUME below a claim's mountPath gets that part of the claim", async (t) => {
  const mountPath = '/var/lib/db/17/main';
  t.strictSame(added([mountPath, `${mountPath}/`], data), [{ name: 'data', mountPath, subPath: '17/main' }]);
  t.match(added([mountPath], { ...data, subPath: 'one' }), [{ subPath: 'one/17/main' }]);
  t.match(added([mountPath], { ...data, subPathExpr: '$(POD)' }), [{ subPathExpr: '$(POD)/17/main' }]);
});

t.test('any other VOLUME is left to the runtime', async (t) => {
  t.strictSame(added(['/var/lib/db', '/var/lib/db2', '/var/lib', '/var/lib/db/../x'], data), []);
  t.strictSame(added(['/var/lib/db/a'], { ...data, readOnly: true }), []);
  t.strictSame(added(['/var/lib/db/a', '/var/lib/db/a/b'], data, { name: 'scratch', mountPath: '/var/lib/db/a' }), []);
});

import t from 'tap';
import { encodeForStore, StoredObject } from '../registry/stored-object.ts';
import { rowOf } from '../validation/testing/rules.ts';
import { ResourceCache } from '../watchcache/resource-cache.ts';
import { controllerRoles } from './controller-roles.ts';
import { RbacAuthorizer } from './rbac.ts';

function cacheWith(resource: string, ...objects: object[]): ResourceCache {
  const row = rowOf(resource);
  const cache = new ResourceCache(row);
  cache.load(
    objects.map((object) => new StoredObject(row, 'r', 1, encodeForStore(row, object))),
    1,
  );
  return cache;
}

t.test('a remembered decision holds for other names only if no rule names objects', async (t) => {
  const get = { verbs: ['get'], apiGroups: [''] };
  const rules = [
    { ...get, resources: ['secrets'], resourceNames: ['mine', ''] },
    { ...get, resources: ['pods'] },
  ];
  const binding = { roleRef: { kind: 'ClusterRole', name: 'r' }, subjects: [{ kind: 'User', name: 'ann' }] };
  const rbac = new RbacAuthorizer({
    roles: cacheWith('roles'),
    roleBindings: cacheWith('rolebindings'),
    clusterRoles: cacheWith('clusterroles', { rules }),
    clusterRoleBindings: cacheWith('clusterrolebindings', binding),
  });
  for (const names of [
    ['mine', 'other'],
    ['other', 'mine'],
    ['', 'other'],
  ]) {
    const identity = { name: 'ann', groups: [] };
    const where = { group: '', version: 'v1', subresource: '', namespace: 'x' };
    const ask = (resource: string, name: string) =>
      rbac.authorize({ identity, verb: 'get', resource: { ...where, resource, name } });
    for (const name of [...names, ...names])
      t.equal(ask('secrets', name).allowed, name !== 'other', `"${name}" of ${names}`);
    t.equal(ask('pods', 'a'), ask('pods', 'b'), 'one decision for all pods');
  }
});

t.test('only the controllers that work on every resource have a role for every resource', async (t) => {
  const broad = controllerRoles.filter(({ rules }) =>
    rules.some(({ apiGroups, resources }) => apiGroups?.includes('*') && resources?.includes('*')),
  );
  const names = broad.map(({ name }) => name);
  t.same(names, [
    'generic-garbage-collector',
    'namespace-controller',
    'resourcequota-controller',
    'storage-version-migrator-controller',
  ]);
});

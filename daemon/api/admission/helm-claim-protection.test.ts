import t from 'tap';
import { deleteClaimsAnnotation, helmRunKey } from '../../apimachinery/balsa/helm-chart.ts';
import { helmClaimProtection } from './helm-claim-protection.ts';

const rowOf = (resource, kind, group = '') => ({ handle: { resource, kind, group, namespaced: true } });
const rows = {
  claim: rowOf('persistentvolumeclaims', 'PersistentVolumeClaim'),
  volume: rowOf('persistentvolumes', 'PersistentVolume'),
  namespace: rowOf('namespaces', 'Namespace'),
  secret: rowOf('secrets', 'Secret'),
  pod: rowOf('pods', 'Pod'),
  database: rowOf('databases', 'Database', 'example.com'),
  crd: rowOf('customresourcedefinitions', 'CustomResourceDefinition', 'apiextensions.k8s.io'),
};
const named = (name, more = {}) => ({ metadata: { namespace: 'shop', name, uid: name, ...more } });
const owner = (name, kind = 'Database') => ({ apiVersion: 'example.com/v1', kind, name, uid: name });
const crd = (group) => ({ ...named('crd'), spec: { group, names: { kind: 'Database' } } });

function deleting(
  row,
  old,
  { annotations = { [deleteClaimsAnnotation]: '' }, createdIn = '2020', run = ['run'] } = {},
) {
  const ownerReferences = [owner('db'), owner('pod', 'Pod')];
  const stored = {
    secrets: [named('run', { namespace: 'kube-system', creationTimestamp: '2021', annotations })],
    persistentvolumeclaims: [
      { ...named('data', { creationTimestamp: createdIn, ownerReferences }), spec: { volumeName: 'pv' } },
    ],
    // A cycle, which a namespace's user can write.
    databases: [named('db', { ownerReferences: [owner('top')] }), named('top', { ownerReferences: [owner('db')] })],
  };
  const cacheOf = ({ handle }) => {
    const all = stored[handle.resource].map((object) => ({ object }));
    return {
      list: () => all,
      get: (key) => all.find(({ object: { metadata } }) => key === `${metadata.namespace}/${metadata.name}`),
    };
  };
  const registry = { rows: Object.values(rows), require: (_, __, resource) => rowOf(resource, ''), hub: { cacheOf } };
  const request = { identity: { extra: { [helmRunKey]: run } }, row, name: old.metadata.name, old };
  return () => helmClaimProtection(() => registry).validate(request);
}

for (const [kind, old] of [
  ['claim', named('data')],
  ['volume', named('pv')],
  ['namespace', named('shop')],
  ['database', named('db')],
  ['database', named('top')],
  ['crd', crd('example.com')],
])
  t.test(`the ${kind} ${old.metadata.name} takes the claim along`, async (t) => {
    t.throws(deleting(rows[kind], old), /PersistentVolumeClaim shop\/data\. .*delete-claims=data$/);
    t.doesNotThrow(deleting(rows[kind], old, { annotations: { [deleteClaimsAnnotation]: 'x, data' } }), 'if named');
    t.doesNotThrow(deleting(rows[kind], old, { annotations: {} }), 'in an uninstall');
    t.doesNotThrow(deleting(rows[kind], old, { createdIn: '2022' }), 'if it is of this run');
    t.doesNotThrow(deleting(rows[kind], old, { run: [] }), 'for another user');
    t.doesNotThrow(deleting(rows[kind], crd('other.example')), 'and another does not');
  });

t.test("a pod's ephemeral volume goes with the pod", async (t) => t.doesNotThrow(deleting(rows.pod, named('pod'))));

import t from 'tap';
import { configmaps, persistentvolumeclaims, pods } from '../../../daemon/apimachinery/types/resources.ts';
import { GrpcError, grpcStatus } from '../../../daemon/transport/grpc/status.ts';
import { Notes } from './notes.ts';
import { requireNewCluster } from './preconditions.ts';
import { storeObjects } from './store-objects.ts';

const planned = (type, name: string, fields = {}) => ({
  type,
  object: { kind: type.kind, metadata: { namespace: 'shop', name }, ...fields },
});
const objects = [
  planned(pods, 'db', { spec: { nodeName: 'a' } }),
  planned(persistentvolumeclaims, 'data'),
  planned(configmaps, 'settings', { data: { a: 'b' } }),
];

/** A cluster that fails the write of the claim with `code`, and knows no field `data`. */
function targetFailing(code: number | undefined) {
  const stored: string[] = [];
  async function store(type, { data: _, ...object }) {
    if (type === persistentvolumeclaims && code !== undefined) throw new GrpcError(code, 'the cause');
    stored.push(object.metadata.name);
    return object;
  }
  return { stored, store };
}

t.test('a pod that would start at once is stored only after all else', async (t) => {
  const [whole, notes] = [targetFailing(undefined), new Notes()];
  t.same(await storeObjects(whole, objects, notes), []);
  t.same(whole.stored, ['data', 'settings', 'db']);
  t.match(notes.format(), /The field data is unknown here, and was dropped:\n +ConfigMap shop\/settings/);

  const refusing = targetFailing(grpcStatus.invalidArgument);
  t.same(await storeObjects(refusing, objects, notes), [{ ...objects[1], reason: 'the cause' }]);
  t.same(refusing.stored, ['settings']);

  const broken = targetFailing(grpcStatus.unavailable);
  await t.rejects(storeObjects(broken, objects, notes), /the cause/);
  t.notOk(broken.stored.includes('db'));
});

t.test('a cluster that has claims, or cannot be read, takes no import', async (t) => {
  const having = (namespace: string) => ({ list: async () => [{ metadata: { namespace, name: 'data' } }] });
  await t.rejects(requireNewCluster(having('shop')), /nothing was imported.*PersistentVolumeClaim shop\/data/);
  await t.rejects(requireNewCluster({ list: () => Promise.reject(new Error('no server')) }), /no server/);
  await t.resolves(requireNewCluster(having('kube-system')));
});

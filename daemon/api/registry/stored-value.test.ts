import t from 'tap';
import { recentLines } from '../../lib/recent-log-lines.ts';
import { MemoryStore } from '../../store/memory-store.ts';
import { encodeObject } from '../protobuf/envelope.ts';
import { serveApi } from '../testing/serve-api.ts';

const line = (object: object) => Buffer.from(`${JSON.stringify(object)}\n`);
const metadata = { name: 'a', namespace: 'default', uid: '1' };
const names = { plural: 'boxes', singular: 'box', kind: 'Box', listKind: 'BoxList' };
const claim = { apiVersion: 'v1', kind: 'PersistentVolumeClaim', metadata, spec: { volumeName: '' } };

const values = {
  'persistentvolumeclaims/default/a': encodeObject(claim),
  'secrets/default/a': encodeObject({ apiVersion: 'v1', kind: 'Secret', metadata }).subarray(0, -3),
  'example.com/boxes/default/a': line({ apiVersion: 'example.com/v1', kind: 'Box', metadata, size: 7 }),
  'apiextensions.k8s.io/customresourcedefinitions/boxes.example.com': line({
    kind: 'CustomResourceDefinition',
    apiVersion: 'apiextensions.k8s.io/v1beta1',
    metadata: { name: 'boxes.example.com', uid: '2' },
    spec: {
      group: 'example.com',
      version: 'v1',
      names,
      scope: 'Namespaced',
      validation: { openAPIV3Schema: { type: 'object', properties: { size: { type: 'integer' } } } },
      additionalPrinterColumns: [{ name: 'Size', type: 'integer', JSONPath: '.size' }],
      versions: [{ name: 'v1', served: true, storage: true }],
    },
    status: {
      acceptedNames: names,
      storedVersions: ['v1'],
      conditions: ['NamesAccepted', 'Established'].map((type) => ({ type, status: 'True' })),
    },
  }),
};

t.test('what kube-apiserver has stored is served, and can be changed', async (t) => {
  const store = new MemoryStore();
  for (const [key, value] of Object.entries(values)) await store.put({ key: Buffer.from(`/registry/${key}`), value });
  const { http } = await serveApi(t, { store });

  const { body } = await http.get('/api/v1/namespaces/default/persistentvolumeclaims/a');
  t.same(
    [body.spec, body.status],
    [{ resources: {}, volumeMode: 'Filesystem' }, { phase: 'Pending' }],
    'protobuf, with defaults',
  );
  const box = '/apis/example.com/v1/namespaces/default/boxes/a';
  const table = await http.get(box, { accept: 'application/json;as=Table;g=meta.k8s.io;v=v1' });
  t.same(table.body.rows[0].cells, ['a', 7], 'a definition in the version that it is stored in');
  t.equal((await http.merge(box, { size: 8 })).body.size, 8);
  t.match(recentLines.last(10).join(), /secrets\/default\/a.*cannot be decoded/);
  t.equal((await http.delete('/api/v1/namespaces/default/secrets/a')).code, 200, 'what is damaged can be deleted');
});

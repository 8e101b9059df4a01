import t from 'tap';
import { workload } from '../../apimachinery/testing/objects.ts';
import { serveApi } from '../testing/serve-api.ts';

const { http } = await serveApi(t);
const path = '/apis/apps/v1/namespaces/default/deployments';

t.test('scaling and annotating a deployment', async (t) => {
  await http.post(`${path}?fieldManager=maker`, workload('web', { replicas: 1 }));
  const scaled = await http.merge(`${path}/web/scale?fieldManager=scaler`, { spec: { replicas: 3 } });
  t.match([scaled.code, scaled.body.spec], [200, { replicas: 3 }]);
  const { metadata } = (await http.get(`${path}/web`)).body;
  t.equal(metadata.generation, 2);
  const entries: { manager: string }[] = metadata.managedFields;
  t.match(
    entries.find(({ manager }) => manager === 'scaler'),
    {
      operation: 'Update',
      apiVersion: 'apps/v1',
      subresource: 'scale',
      fieldsV1: { 'f:spec': { 'f:replicas': Object } },
    },
  );
  t.notMatch(
    entries.find(({ manager }) => manager === 'maker'),
    { fieldsV1: { 'f:spec': { 'f:replicas': Object } } },
  );
  const note = (metadata: object) => http.merge(`${path}/web`, { metadata });
  t.equal((await note({ annotations: { why: 'a test' } })).body.metadata.generation, 3);
  t.equal((await note({ labels: { x: 'y' } })).body.metadata.generation, 3, 'labels do not count');
});

t.test('replicas that no one owns have no owner after scaling, either', async (t) => {
  const free = { apiVersion: 'apps/v1', kind: 'Deployment', ...workload('free', {}) };
  await http.patch(`${path}/free?fieldManager=maker`, 'apply-patch+yaml', free);
  const { managedFields } = (await http.get(`${path}/free`)).body.metadata;
  await http.merge(`${path}/free/scale`, { spec: { replicas: 3 } });
  t.match((await http.get(`${path}/free`)).body, { spec: { replicas: 3 }, metadata: { managedFields } });
});

t.test('applying a scale: the replicas have one owner, whichever way they are reached', async (t) => {
  const deployment = { apiVersion: 'apps/v1', kind: 'Deployment', ...workload('shop', { replicas: 1 }) };
  const apply = (query: string, body: object, at = `${path}/shop`) =>
    http.patch(`${at}?fieldManager=${query}`, 'apply-patch+yaml', body);
  const applyScale = (query: string, replicas: number) =>
    apply(
      query,
      { apiVersion: 'autoscaling/v1', kind: 'Scale', metadata: { name: 'shop' }, spec: { replicas } },
      `${path}/shop/scale`,
    );
  /** The replicas, and who owns them. */
  const state = async () => {
    const { spec, metadata } = (await http.get(`${path}/shop`)).body;
    const entries: { manager: string; fieldsV1: { 'f:spec'?: object } }[] = metadata.managedFields;
    const owners = entries.filter(({ fieldsV1 }) => 'f:replicas' in (fieldsV1['f:spec'] ?? {}));
    return [spec.replicas, ...owners.map(({ manager }) => manager).sort()];
  };
  t.equal((await apply('maker', deployment)).code, 201);

  const refused = await applyScale('scaler', 17);
  t.equal(refused.code, 409);
  t.equal(refused.body.message, 'Apply failed with 1 conflict: conflict with "maker": .spec.replicas');
  t.same(await state(), [1, 'maker']);
  const forced = await applyScale('scaler&force=true', 17);
  t.match([forced.code, forced.body.kind, forced.body.spec], [200, 'Scale', { replicas: 17 }]);
  t.notOk(forced.body.metadata.managedFields);
  t.same(await state(), [17, 'scaler']);
  const { managedFields } = (await http.get(`${path}/shop`)).body.metadata;
  t.match(managedFields, [
    {
      manager: 'scaler',
      operation: 'Apply',
      apiVersion: 'apps/v1',
      subresource: 'scale',
      time: undefined,
      fieldsV1: { 'f:spec': { 'f:replicas': Object } },
    },
    { manager: 'maker', fieldsV1: { 'f:spec': { 'f:selector': Object } } },
  ]);

  t.equal((await apply('maker', deployment)).code, 409, 'the object itself is refused as well');
  t.equal((await applyScale('other', 17)).code, 200);
  t.same(await state(), [17, 'other', 'scaler'], 'who wants the same shares it');
  t.equal((await applyScale('other', 3)).code, 409);
  await http.put(`${path}/shop/scale?fieldManager=hand`, { metadata: { name: 'shop' }, spec: { replicas: 7 } });
  t.same(await state(), [7, 'hand']);
  t.match((await applyScale('other', 8)).body.message, 'conflict with "hand" with subresource "scale" using');
  t.match((await applyScale('', 8)).body.message, 'fieldManager: Required value');
  const untyped = await apply('other', { spec: { replicas: 8 } }, `${path}/shop/scale`);
  t.match([untyped.code, untyped.body.message], [400, 'invalid object type: /, Kind=']);
});

t.test('a namespace that gets its name from the server is labelled with it', async (t) => {
  const { body } = await http.post('/api/v1/namespaces', { metadata: { generateName: 'made-' } });
  t.match(body.metadata.name, /^made-.{5}$/);
  t.same(body.metadata.labels, { 'kubernetes.io/metadata.name': body.metadata.name });
});

import t from 'tap';
import { serveApi } from '../testing/serve-api.ts';

const { http } = await serveApi(t);
const rules = '/apis/resource.k8s.io/v1/devicetaintrules';
const longAgo = '2020-01-01T00:00:00Z';

t.test("a rule's taint gets a time, and a new one with a new effect", async (t) => {
  const create = (name, taint) => http.post(rules, { metadata: { name }, spec: { taint } });
  t.match((await create('plain', { key: 'k', effect: 'None' })).body.spec.taint, { timeAdded: /Z$/ });

  await create('old', { key: 'k', effect: 'None', timeAdded: longAgo });
  const edit = async (taint) =>
    (await http.patch(`${rules}/old`, 'strategic-merge-patch+json', { spec: { taint } })).body;
  t.equal((await edit({ value: 'v' })).spec.taint.timeAdded, longAgo);
  const { metadata, spec } = await edit({ effect: 'NoExecute' });
  t.not(spec.taint.timeAdded, longAgo);
  t.equal(metadata.generation, 3);
});

t.test('the conditions of a new rule or migration can be written with each kind of patch', async (t) => {
  const condition = { type: 'Test', status: 'True', reason: 'Test', message: 'm', lastTransitionTime: longAgo };
  const status = { conditions: [condition] };
  const specs = {
    [rules]: { taint: { key: 'k', effect: 'None' } },
    '/apis/storagemigration.k8s.io/v1/storageversionmigrations': { resource: { group: '', resource: 'foo' } },
  };
  for (const [path, spec] of Object.entries(specs))
    for (const type of ['json-patch+json', 'merge-patch+json', 'strategic-merge-patch+json', 'apply-patch+yaml']) {
      const name = type.replace('+', '-');
      const { body } = await http.post(`${path}?fieldValidation=Strict`, { metadata: { name }, spec, status: {} });
      const whole = {
        apiVersion: body.apiVersion,
        kind: body.kind,
        metadata: { name, uid: body.metadata.uid },
        status,
      };
      const patch =
        type === 'json-patch+json' ? [{ op: 'add', path: '/status/conditions', value: [condition] }] : whole;
      const answer = await http.patch(`${path}/${name}/status?fieldManager=test&fieldValidation=Strict`, type, patch);
      t.same(answer.body.status, status, `${body.kind}: ${type}`);
    }
});

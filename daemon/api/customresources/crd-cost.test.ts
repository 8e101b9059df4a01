import t from 'tap';
import { crdVersion, customDefinition } from '../../apimachinery/testing/custom-kind.ts';
import { MemoryStore } from '../../store/memory-store.ts';
import { Discovery } from '../discovery/discovery.ts';
import { OpenApi } from '../openapi/openapi.ts';
import { StoredObject } from '../registry/stored-object.ts';
import { serveApi } from '../testing/serve-api.ts';
import { crds, untilCrd } from '../testing/set-up.ts';
import { customOpenApi } from './openapi.ts';

const crd = (group, kind, schema = { type: 'object' }) =>
  customDefinition(kind, { group, scope: 'Cluster', versions: [crdVersion('v1', schema)] });

async function establish(http, body) {
  await http.post(crds, body);
  await untilCrd(http, body.metadata.name);
}

t.test('the work for CRDs grows with their number, not with its square', async (t) => {
  const count = 20;
  const store = new MemoryStore();
  const first = await serveApi(t, { store });
  for (let i = 0; i < count; i++) await establish(first.http, crd(`g${i % 2}.example.com`, `Kind${i}`));
  await first.stop();

  let decodes = 0;
  const original = Object.getOwnPropertyDescriptor(StoredObject.prototype, 'object');
  t.teardown(() => Object.defineProperty(StoredObject.prototype, 'object', original));
  Object.defineProperty(StoredObject.prototype, 'object', {
    get() {
      if (this.row.handle.kind === 'CustomResourceDefinition') decodes++;
      return original.get.call(this);
    },
  });
  const published = t.capture(OpenApi.prototype, 'setCustom', OpenApi.prototype.setCustom);
  const discoveries = t.capture(Discovery.prototype, 'update', Discovery.prototype.update);
  const { http } = await serveApi(t, { store });
  const groupVersions = () => published().map(({ args }) => args[0]);
  t.same(groupVersions().sort(), ['g0.example.com/v1', 'g1.example.com/v1'], 'a start publishes each group once');
  t.ok(discoveries().length < 5, 'and builds discovery a few times');
  t.ok(decodes <= 3 * count, `and reads each CRD a few times: ${decodes}`);
  t.equal((await http.get('/apis/g1.example.com/v1')).body.resources.length, count / 2);

  const before = (await http.get('/openapi/v3')).body.paths;
  await establish(http, crd('g0.example.com', 'Late'));
  t.same(groupVersions(), ['g0.example.com/v1'], 'a new CRD touches its own group');
  const after = (await http.get('/openapi/v3')).body.paths;
  const changed = Object.keys(after).filter((name) => after[name].serverRelativeURL !== before[name].serverRelativeURL);
  t.same(changed, ['apis/g0.example.com/v1']);
  t.match((await http.get('/openapi/v3/apis/g0.example.com/v1')).text, 'com.example.g0.v1.Late');
});

t.test('a schema is built only for a document that shows it', async (t) => {
  const openApi = new OpenApi('v1.36.0');
  const built: string[] = [];
  const publish = (group, schema) => {
    const custom = customOpenApi([crd(group, 'Gear', schema)], group, 'v1');
    const recorded = ([name, build]) => [name, (flavour) => built.push(name) && build(flavour)];
    openApi.setCustom(`${group}/v1`, { ...custom, schemas: new Map([...custom.schemas].map(recorded)) });
  };
  const read = async (asked) => ({ etag: (await asked).etag, body: await (await asked).body() });
  for (const group of ['a.example.com', 'b.example.com', 'c.example.com']) publish(group, { type: 'object' });
  await openApi.v3Index();
  const core = await read(openApi.v3('apis/apps/v1'));
  t.same(built, []);
  const before = await read(openApi.v3('apis/a.example.com/v1'));
  t.same(built.sort(), ['com.example.a.v1.Gear', 'com.example.a.v1.GearList']);
  const v2 = await read(openApi.v2('json'));

  publish('a.example.com', { type: 'object', description: 'It has teeth.' });
  for (const [old, now] of [
    [before, await read(openApi.v3('apis/a.example.com/v1'))],
    [v2, await read(openApi.v2('json'))],
  ]) {
    t.not(now.etag, old.etag);
    t.ok(now.body.includes('It has teeth.'));
  }
  const kept = await read(openApi.v3('apis/apps/v1'));
  publish('d.example.com', { type: 'object' });
  const later = await read(openApi.v3('apis/apps/v1'));
  t.equal(later.etag, core.etag, 'other documents stay in the caches of clients');
  t.equal(later.body, kept.body);
});

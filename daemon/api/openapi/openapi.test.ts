import { BinaryReader } from '@bufbuild/protobuf/wire';
import t from 'tap';
import { apiFacts } from '../../apimachinery/codec/schema.ts';
import { countTurns } from '../../lib/testing/count-turns.ts';
import { ManualClock } from '../../lib/testing/manual-clock.ts';
import { DocumentCache } from './document-cache.ts';
import { OpenApi } from './openapi.ts';
import { builtinKinds, groupVersionPath } from './served-kinds.ts';

const openApi = new OpenApi('v1.36.0');
const textOf = async (document) => String(await (await document).body());

/** Every reference in a document leads somewhere. */
function danglingReferences(text: string, schemas: Record<string, unknown>): string[] {
  const names = [...text.matchAll(/"\$ref":"#\/(?:definitions|components\/schemas)\/([^"]+)"/g)].map(
    (match) => match[1]!,
  );
  return names.filter((name) => !(name in schemas));
}

t.test('v2', async (t) => {
  const text = await textOf(openApi.v2('json'));
  const document = JSON.parse(text);
  t.match(document, { swagger: '2.0', info: { title: 'Kubernetes', version: 'v1.36.0' } });
  t.same(danglingReferences(text, document.definitions), []);
  const deployment = document.definitions['io.k8s.api.apps.v1.Deployment'];
  t.same(deployment['x-kubernetes-group-version-kind'], [{ group: 'apps', kind: 'Deployment', version: 'v1' }]);
  t.match(document.definitions['io.k8s.api.core.v1.PodSpec'].properties.containers, {
    type: 'array',
    items: { $ref: '#/definitions/io.k8s.api.core.v1.Container' },
    'x-kubernetes-list-map-keys': ['name'],
    'x-kubernetes-list-type': 'map',
    'x-kubernetes-patch-merge-key': 'name',
    'x-kubernetes-patch-strategy': 'merge',
  });
  const patch = document.paths['/apis/apps/v1/namespaces/{namespace}/deployments/{name}'].patch;
  t.match(patch, {
    operationId: 'patchAppsV1NamespacedDeployment',
    'x-kubernetes-action': 'patch',
    'x-kubernetes-group-version-kind': { group: 'apps', kind: 'Deployment', version: 'v1' },
  });
  t.ok(patch.parameters.some(({ name }: { name: string }) => name === 'fieldValidation'));
});

t.test('v2 as protobuf holds the same paths and definitions', async (t) => {
  const document = JSON.parse(await textOf(openApi.v2('json')));
  const reader = new BinaryReader(await (await openApi.v2('protobuf')).body());
  const found: Record<number, string[]> = { 8: [], 9: [] };
  while (reader.pos < reader.len) {
    const [field] = reader.tag();
    const end = reader.uint32() + reader.pos;
    while (reader.pos < end && (field === 8 || field === 9)) {
      reader.tag();
      const itemEnd = reader.uint32() + reader.pos;
      reader.tag();
      found[field]!.push(reader.string());
      reader.pos = itemEnd;
    }
    reader.pos = end;
  }
  t.same(found[8], Object.keys(document.paths));
  t.same(found[9], Object.keys(document.definitions));
});

t.test('v3', async (t) => {
  const index = JSON.parse(await textOf(openApi.v3Index()));
  const ofVersions = Object.keys(index.paths).filter((name) => /^api.*\/v\d+$/.test(name));
  t.same(ofVersions, [...new Set(builtinKinds.map(groupVersionPath))].sort());
  t.hasProps(index.paths, ['api', 'apis', 'apis/apps', 'version']);
  for (const name of Object.keys(index.paths)) {
    const { etag } = (await openApi.v3(name))!;
    const text = await textOf(openApi.v3(name));
    t.equal(index.paths[name].serverRelativeURL, `/openapi/v3/${name}?hash=${etag.slice(1, -1)}`);
    const document = JSON.parse(text);
    t.same(danglingReferences(text, document.components.schemas), [], name);
  }
  t.equal(await openApi.v3('apis/none/v1'), undefined);
  const core = JSON.parse(await textOf(openApi.v3('api/v1'))).components.schemas;
  t.same(core['io.k8s.apimachinery.pkg.util.intstr.IntOrString'].oneOf, [{ type: 'integer' }, { type: 'string' }]);
  t.same(
    Object.keys(core['io.k8s.api.core.v1.Pod'].properties),
    Object.keys(apiFacts.definitions['io.k8s.api.core.v1.Pod']!.fields!),
  );
});

t.test('custom resources come and go', async (t) => {
  const before = (await openApi.v3Index()).etag;
  const definition = 'com.example.v1.Widget';
  const kind = {
    group: 'example.com',
    version: 'v1',
    resource: 'widgets',
    kind: 'Widget',
    namespaced: true,
    verbs: ['get'],
    definition,
    listSchemaName: `${definition}List`,
  };
  openApi.setCustom('example.com/v1', {
    kinds: [kind],
    schemas: new Map([[definition, () => ({ type: 'object' })]]),
    digests: [() => 'widgets'],
  });
  t.not((await openApi.v3Index()).etag, before);
  t.same(JSON.parse(await textOf(openApi.v3('apis/example.com/v1'))).components.schemas[definition], {
    type: 'object',
  });
  openApi.setCustom('example.com/v1', undefined);
  t.equal((await openApi.v3Index()).etag, before);
});

t.test('a document is made once for all, one schema in a turn, and is kept for a minute', async (t) => {
  const clock = new ManualClock();
  const openApi = new OpenApi('v1.36.0', new DocumentCache(clock));
  const names = Array.from({ length: 20 }, (_, n) => `Kind${n}`);
  const kindOf = (name) => ({ group: 'a.test', version: 'v1', resource: name, verbs: ['get'], definition: name });
  let [builds, inTurn, mostInTurn] = [0, 0, 0];
  const heavyStep = () => {
    if (inTurn++ === 0) setImmediate(() => (inTurn = 0));
    mostInTurn = Math.max(mostInTurn, inTurn);
  };
  const build = () => {
    builds++;
    heavyStep();
    return { type: 'object' };
  };
  const digests = names.map(() => () => `${heavyStep()}`);
  openApi.setCustom('a.test/v1', {
    kinds: names.map(kindOf),
    schemas: new Map(names.map((name) => [name, build])),
    digests,
  });
  const [document] = await countTurns(() => openApi.v3('apis/a.test/v1'));
  t.equal(builds, 0, 'its ETag needs no schema');
  const [[first, second]] = await countTurns(() => Promise.all([document.body(), document.body()]));
  t.equal(first, second);
  t.equal(builds, names.length);
  t.ok(mostInTurn <= 2, `${mostInTurn} in a turn`);
  clock.advance(59_000);
  t.equal(await document.body(), first);
  clock.advance(60_000);
  t.same(await document.body(), first);
  t.equal(builds, 2 * names.length);
});

import t from 'tap';
import { crdVersion, customDefinition } from '../../apimachinery/testing/custom-kind.ts';
import { soon } from '../../lib/testing/eventually.ts';
import type { Answer } from '../testing/http.ts';
import { serveApi } from '../testing/serve-api.ts';
import { crds, untilCrd } from '../testing/set-up.ts';

const widgets = '/apis/example.com/v1/namespaces/default/widgets';

const spec = {
  type: 'object',
  required: ['size'],
  'x-kubernetes-validations': [
    { rule: 'self.size <= self.most', message: 'size must not exceed most' },
    { rule: '!has(self.wait) || self.wait <= duration("1m")', message: 'wait is too long' },
    { rule: '!has(oldSelf.colour) || self.colour == oldSelf.colour', message: 'colour is immutable' },
  ],
  properties: {
    size: { type: 'integer', minimum: 1, maximum: 100 },
    most: { type: 'integer', default: 10 },
    colour: { type: 'string', enum: ['red', 'green'] },
    name: { type: 'string', pattern: '^[a-z]+$', maxLength: 5 },
    port: { 'x-kubernetes-int-or-string': true },
    open: { type: 'object', 'x-kubernetes-preserve-unknown-fields': true, properties: { known: { type: 'object' } } },
    maybe: { type: 'string', nullable: true },
    wait: { type: 'string', format: 'duration' },
    parts: {
      type: 'array',
      maxItems: 3,
      'x-kubernetes-list-type': 'map',
      'x-kubernetes-list-map-keys': ['name'],
      items: {
        type: 'object',
        required: ['name'],
        properties: { name: { type: 'string' }, kind: { type: 'string', default: 'plain' } },
      },
    },
  },
};

const schema = {
  openAPIV3Schema: {
    type: 'object',
    properties: {
      spec,
      status: { type: 'object', properties: { size: { type: 'integer' }, selector: { type: 'string' } } },
    },
  },
};

const definition = (plural: string, kind: string, versions, names = {}) =>
  customDefinition(kind, { names: { plural, kind, ...names }, versions });

const v1 = {
  name: 'v1',
  served: true,
  storage: true,
  schema,
  subresources: {
    status: {},
    scale: {
      specReplicasPath: '.spec.size',
      statusReplicasPath: '.status.size',
      labelSelectorPath: '.status.selector',
    },
  },
  additionalPrinterColumns: [
    { name: 'Size', type: 'integer', jsonPath: '.spec.size' },
    { name: 'First', type: 'string', jsonPath: '.spec.parts[?(@.name=="a")].kind' },
    { name: 'Age', type: 'date', jsonPath: '.metadata.creationTimestamp' },
  ],
  selectableFields: [{ jsonPath: '.spec.colour' }],
};
const v2 = { ...v1, name: 'v2', storage: false };

const widget = (name: string, of: object) => ({
  apiVersion: 'example.com/v1',
  kind: 'Widget',
  metadata: { name },
  spec: of,
});

const condition = (crd: Answer['body'], type: string) =>
  crd.status?.conditions?.find((one: { type: string }) => one.type === type);

t.test('custom resources', async (t) => {
  const { server, http } = await serveApi(t);
  const messages = ({ body }: Answer) =>
    body.details.causes.map((cause: { field: string; message: string }) => `${cause.field}: ${cause.message}`);

  await t.test('a definition is served as soon as it is established', async (t) => {
    const made = await http.post(
      crds,
      definition('widgets', 'Widget', [v1, v2], { shortNames: ['wd'], categories: ['all'] }),
    );
    t.equal(made.code, 201);
    t.same(made.body.status.storedVersions, ['v1']);
    await untilCrd(http, 'widgets.example.com');
    const { body } = await http.get(`${crds}/widgets.example.com`);
    t.match(condition(body, 'NamesAccepted'), { status: 'True', reason: 'NoConflicts', message: 'no conflicts found' });
    t.match(condition(body, 'Established'), { reason: 'InitialNamesAccepted' });
    t.match(body.status.acceptedNames, { plural: 'widgets', singular: 'widget', listKind: 'WidgetList' });

    const { resources } = (await http.get('/apis/example.com/v1')).body;
    t.same(
      resources.map((one: { name: string }) => one.name),
      ['widgets', 'widgets/status', 'widgets/scale'],
    );
    t.match(resources[0], { shortNames: ['wd'], categories: ['all'], singularName: 'widget', kind: 'Widget' });
    t.equal((await http.get('/apis/example.com')).body.preferredVersion.version, 'v2');
    const openApi = (await http.get('/openapi/v3/apis/example.com/v1')).body;
    t.ok(openApi.components.schemas['com.example.v1.Widget'].properties.spec.properties.size);
    t.ok(openApi.components.schemas['io.k8s.apimachinery.pkg.apis.meta.v1.ObjectMeta']);
    t.equal((await http.get('/openapi/v2')).body.definitions['com.example.v1.WidgetList'].type, 'object');
  });

  await t.test("a new object has its schema's default for the status", async (t) => {
    // Flux takes an object without `status.observedGeneration` for healthy.
    const status = { observedGeneration: -1 };
    const properties = {
      status: { type: 'object', default: status, properties: { observedGeneration: { type: 'integer' } } },
    };
    const versions = [crdVersion('v1', { type: 'object', properties }, { subresources: { status: {} } })];
    await http.post(crds, customDefinition('Release', { group: 'example.org', versions }));
    await untilCrd(http, 'releases.example.org');

    const releases = '/apis/example.org/v1/namespaces/default/releases';
    const release = {
      apiVersion: 'example.org/v1',
      kind: 'Release',
      metadata: { name: 'one' },
      status: { observedGeneration: 7 },
    };
    t.same((await http.post(`${releases}?dryRun=All`, release)).body.status, status);
    t.same((await http.post(releases, release)).body.status, status);
    t.same((await http.get(`${releases}/one`)).body.status, status);
    t.same((await http.get(releases)).body.items[0].status, status);
  });

  await t.test('objects are pruned, defaulted and checked', async (t) => {
    const made = await http.post(
      widgets,
      widget('one', {
        size: 2,
        unknown: 1,
        open: { any: { thing: 1 }, known: { lost: 1 } },
        maybe: null,
        most: null,
        parts: [{ name: 'a' }],
      }),
    );
    t.equal(made.code, 201);
    t.same(made.body.spec, {
      size: 2,
      most: 10,
      open: { any: { thing: 1 }, known: {} },
      maybe: null,
      parts: [{ name: 'a', kind: 'plain' }],
    });
    t.equal(made.body.metadata.generation, 1);
    const strict = await http.post(
      `${widgets}?fieldValidation=Strict`,
      widget('s', { size: 1, unknown: 1, parts: [{ name: 'x', y: 1 }] }),
    );
    t.equal(
      strict.body.message,
      'Widget in version "v1" cannot be handled as a Widget: strict decoding error: unknown field "spec.parts[0].y", unknown field "spec.unknown"',
    );
    const bad = await http.post(
      widgets,
      widget('bad', {
        size: 0,
        colour: 'blue',
        name: 'TOOLONG',
        port: {},
        parts: [{ name: 'a' }, { name: 'a' }, {}, { name: 'd' }],
      }),
    );
    t.equal(bad.code, 422);
    t.same(
      messages(bad),
      [
        'spec.size: Invalid value: 0: spec.size in body should be greater than or equal to 1',
        'spec.colour: Unsupported value: "blue": supported values: "red", "green"',
        'spec.name: Too long: may not be more than 5 bytes',
        'spec.port: Invalid value: "object": spec.port in body must be of type integer,string: "object"',
        'spec.parts[2].name: Required value',
        'spec.parts: Too many: 4: must have at most 3 items',
        'spec.parts[1]: Duplicate value: {"name":"a"}',
        '<nil>: Invalid value: null: some validation rules were not checked because the object was invalid; correct the existing errors to complete validation',
      ].sort((a, b) => messages(bad).indexOf(a) - messages(bad).indexOf(b)),
    );
    const typed = await http.post(widgets, widget('typed', { size: 'x' }));
    t.equal(
      typed.body.message,
      'Widget.example.com "typed" is invalid: [spec.size: Invalid value: "string": spec.size in body must be of type integer: "string", .spec.size: Invalid value: 0: .spec.size accessor error: x is of the type string, expected int64, <nil>: Invalid value: null: some validation rules were not checked because the object was invalid; correct the existing errors to complete validation]',
    );
  });

  await t.test('a number of 64 bits is what it was, whatever else is changed', async (t) => {
    const text = JSON.stringify(widget('long', { size: 1, open: { any: { at: 0 } } })).replace(
      '"at":0',
      '"at":1734523456789012345',
    );
    t.match((await http.post(widgets, text)).text, '"at":1734523456789012345');
    await http.merge(`${widgets}/long`, { metadata: { labels: { a: 'b' } } });
    for (const query of ['', '?pretty=true']) {
      t.match((await http.get(`${widgets}/long${query}`)).text, /"at": ?1734523456789012345/);
    }
    await http.delete(`${widgets}/long`);
  });

  await t.test('how a number is written counts', async (t) => {
    const text = (spec: string) => JSON.stringify(widget('whole', {})).replace('"spec":{}', `"spec":${spec}`);
    const float = await http.post(widgets, text('{"size":1.0}'));
    t.same(
      messages(float),
      [
        'spec: Invalid value: "object": invalid data, expected int, got float64 evaluating rule: size must not exceed most',
      ],
      'a schema takes it for an integer, a rule does not',
    );
    t.equal((await http.post(`${widgets}?dryRun=All`, text('{"size":1,"open":{"share":1.0}}'))).code, 201);
    t.equal((await http.post(widgets, text('{"size":1}'))).code, 201);
    t.equal((await http.put(`${widgets}/whole`, text('{"size":2.0}'))).code, 422);
    const refusal = 'json: cannot unmarshal number 1E400 into Go';
    const large = await http.post(widgets, text('{"size":1,"open":{"share":1E400}}'));
    t.equal(large.code, 400);
    t.equal(
      large.body.message,
      `Widget in version "v1" cannot be handled as a Widget: ${refusal} value of type float64`,
    );
    const patch = (type: string, body: string) => http.patch(`${widgets}/whole`, type, body);
    const merged = await patch('merge-patch+json', '{"spec":{"size":1E400}}');
    t.equal(merged.body.message, `error decoding patch: ${refusal} value of type float64`);
    const replaced = await patch('json-patch+json', '[{"op":"replace","path":"/spec/size","value":1E400}]');
    t.equal(replaced.body.message, `error decoding patch: ${refusal} struct field jsonPatchOp.value of type float64`);
    await http.delete(`${widgets}/whole`);
    const yaml = await http.post(`${widgets}?dryRun=All`, text('{"size":1,"open":{"share":1E400}}'), {
      'content-type': 'application/yaml',
    });
    t.equal(yaml.body.spec.open.share, '1E400', 'to YAML it is text');
  });

  await t.test('rules in CEL hold, those over time on updates', async (t) => {
    const over = await http.post(widgets, widget('over', { size: 11 }));
    t.equal(over.body.message, 'Widget.example.com "over" is invalid: spec: Invalid value: size must not exceed most');
    const long = await http.post(widgets, widget('long', { size: 1, wait: '2m' }));
    t.match(messages(long), ['spec: Invalid value: wait is too long']);
    await http.post(widgets, widget('red', { size: 1, colour: 'red', wait: '30s' }));
    const green = await http.merge(`${widgets}/red`, { spec: { colour: 'green' } });
    t.match(messages(green), ['spec: Invalid value: colour is immutable']);
    t.equal(
      (await http.patch(`${widgets}/red`, 'json-patch+json', [{ op: 'replace', path: '/spec/size', value: 3 }])).body
        .metadata.generation,
      2,
    );
    t.equal((await http.patch(`${widgets}/red`, 'strategic-merge-patch+json', { spec: { size: 4 } })).code, 415);
  });

  await t.test('status and scale are paths of their own', async (t) => {
    const status = await http.merge(`${widgets}/red/status`, {
      spec: { size: 9 },
      status: { size: 7, selector: 'a=b' },
    });
    t.equal(status.code, 200);
    t.match(status.body, { spec: { size: 3 }, status: { size: 7 }, metadata: { generation: 2 } });
    const main = await http.merge(`${widgets}/red`, { status: { size: 8 } });
    t.equal(main.body.status.size, 7);
    const scale = await http.get(`${widgets}/red/scale`);
    t.match(scale.body, { kind: 'Scale', spec: { replicas: 3 }, status: { replicas: 7, selector: 'a=b' } });
    await http.merge(`${widgets}/red/scale`, { spec: { replicas: 5 } });
    t.equal((await http.get(`${widgets}/red`)).body.spec.size, 5);
    const apply = (replicas: number) =>
      http.patch(`${widgets}/red/scale?fieldManager=scaler`, 'apply-patch+yaml', {
        apiVersion: 'autoscaling/v1',
        kind: 'Scale',
        spec: { replicas },
      });
    t.equal((await apply(6)).code, 409);
    t.equal((await apply(5)).code, 200);
    const { metadata } = (await http.get(`${widgets}/red`)).body;
    const scaler = metadata.managedFields.find((one: { manager: string }) => one.manager === 'scaler');
    t.same(scaler.fieldsV1, { 'f:spec': { 'f:size': {} } }, 'the replicas are where the definition says');
  });

  await t.test('lists, tables, selectors and pages', async (t) => {
    const table = (await http.get(widgets, { accept: 'application/json;as=Table;v=v1;g=meta.k8s.io' })).body;
    t.same(
      table.columnDefinitions.map((one: { name: string }) => one.name),
      ['Name', 'Size', 'First', 'Age'],
    );
    t.same(table.rows[0].cells.slice(0, 3), ['one', 2, 'plain']);
    t.same(table.rows[1].cells.slice(0, 3), ['red', 5, null]);
    const red = await http.get(`${widgets}?fieldSelector=spec.colour%3Dred`);
    t.same(
      red.body.items.map((one: Answer['body']) => one.metadata.name),
      ['red'],
    );
    t.equal((await http.get(`${widgets}?fieldSelector=spec.size%3D1`)).code, 400);
    const page = (await http.get(`${widgets}?limit=1`)).body;
    t.equal(page.kind, 'WidgetList');
    const rest = (await http.get(`${widgets}?limit=1&continue=${page.metadata.continue}`)).body;
    t.same(
      [...page.items, ...rest.items].map((one: Answer['body']) => one.metadata.name),
      ['one', 'red'],
    );
  });

  await t.test('every served version shows the same objects', async (t) => {
    const path = '/apis/example.com/v2/namespaces/default/widgets';
    t.equal((await http.get(`${path}/red`)).body.apiVersion, 'example.com/v2');
    const made = await http.post(path, { ...widget('two', { size: 1 }), apiVersion: 'example.com/v2' });
    t.equal(made.body.apiVersion, 'example.com/v2');
    t.equal((await http.get(`${widgets}/two`)).body.apiVersion, 'example.com/v1');
    const stored = await server.store.range({ key: Buffer.from('/registry/example.com/widgets/default/two') });
    t.match(stored.kvs[0]!.value.toString(), /"apiVersion":"example.com\/v1"/);
  });

  await t.test('JSON and YAML are the forms of objects, protobuf that of their metadata alone', async (t) => {
    const protobuf = 'application/vnd.kubernetes.protobuf';
    const partial = `${protobuf};as=PartialObjectMetadataList;g=meta.k8s.io;v=v1`;
    t.equal((await http.get(widgets, { accept: protobuf })).code, 406);
    t.equal((await http.get(widgets, { accept: `${protobuf},*/*` })).headers['content-type'], 'application/json');
    t.equal((await http.get(widgets, { accept: partial })).headers['content-type'], protobuf);
    t.equal((await http.post(widgets, 'k8s', { 'content-type': protobuf })).code, 415);
  });

  await t.test('what cannot be done is refused as by the original', async (t) => {
    const one = `${widgets}/plain`;
    await http.post(widgets, widget('plain', { size: 5 }));
    const typed = { apiVersion: 'example.com/v1', kind: 'Widget' };
    const apply = (path: string, body: object) =>
      http.patch(`${path}?fieldManager=m&dryRun=All`, 'apply-patch+yaml', { ...typed, ...body });
    const patch = (type: string, body: unknown) => http.patch(`${one}?dryRun=All`, `${type}-patch+json`, body);
    const as = (kind: string) => ({ accept: `application/json;as=${kind};v=v1;g=meta.k8s.io` });
    const cases: readonly (readonly [answer: Promise<Answer>, code: number, text: string | RegExp])[] = [
      [
        http.post(widgets, {}),
        400,
        /^the object provided is unrecognized .*: Object 'Kind' is missing in '{}' \({}\)$/,
      ],
      [http.post(widgets, { kind: 'Widget' }), 400, /^the API version in the data \(\) does not match/],
      [http.post(widgets, { ...typed, kind: 'Gadget' }), 422, /: kind: Invalid value: "Gadget": must be Widget$/],
      [http.post(`${one}/status`, {}), 405, 'create is not supported on resources of kind "widgets.example.com"'],
      [http.put(widgets, {}), 400, 'name must be provided'],
      [http.get(`${one}/other`), 404, 'widgets.example.com "plain" not found'],
      [http.get('/apis/example.com/v1/others'), 404, '404 page not found'],
      [http.get('/apis/example.com/v1/widgets/plain'), 404, '404 page not found'],
      [http.get(widgets, as('PartialObjectMetadata')), 406, /the requested object is a list \(\*unstructured/],
      [http.get('/api/v1/pods', as('PartialObjectMetadata')), 406, /a list \(\*core.PodList\)$/],
      [http.get(`${widgets}?includeObject=Most`, as('Table')), 400, /^Unable to convert to Table as requested/],
      [http.delete(one, { kind: 'Pod', apiVersion: 'v1' }), 400, /^no kind "Pod" is registered for version "v1"/],
      [http.delete(one, { dryRun: 'All' }), 400, /^json: cannot unmarshal string into Go struct field DeleteOptions/],
      [patch('merge', { metadata: { uid: 'x' } }), 422, /: metadata.uid: Invalid value: "x": field is immutable$/],
      [patch('merge', { kind: 'Other' }), 422, /: kind: Invalid value: "Other": must be Widget$/],
      [
        patch('json', [{ op: 'put', path: '/a' }]),
        422,
        'the server rejected our request due to an error in our request',
      ],
      [patch('json', [{ op: 'test', path: '/spec/colour', value: null }]), 200, ''],
      [apply(one, { spec: { size: 'x' } }), 500, /: \.spec\.size: expected numeric \(int or float\), got string$/],
      [
        apply(`${widgets}/new`, { spec: { size: 1 } }),
        400,
        /^the name of the object \(new based on URL\) was undeterm/,
      ],
    ];
    for (const [answer, code, text] of cases) {
      const { code: found, body, text: whole } = await answer;
      const message = body?.kind === 'Status' ? body.message : found === 200 ? '' : whole;
      t.match({ code: found, message }, { code, message: text });
    }
    const { headers } = await http.send('PATCH', `${one}?dryRun=All`, '{"spec":{"size":2,"size":3}}', {
      'content-type': 'application/merge-patch+json',
    });
    t.match(headers['warning'], /duplicate field \\"spec.size\\"/);
    t.equal((await http.get(widgets)).body.metadata.continue, '');
    await http.delete(one);
  });

  await t.test('apply merges by the keys of the schema', async (t) => {
    const apply = (manager: string, parts: object[]) =>
      http.patch(`${widgets}/applied?fieldManager=${manager}`, 'apply-patch+yaml', {
        ...widget('applied', { size: 1, parts }),
      });
    t.equal((await apply('a', [{ name: 'x' }])).code, 201);
    const both = await apply('b', [{ name: 'y' }]);
    t.same(both.body.spec.parts.map((part: { name: string }) => part.name).sort(), ['x', 'y']);
    t.equal((await apply('b', [])).body.spec.parts.length, 1);
  });

  await t.test('what was wrong before may stay while it is not touched', async (t) => {
    const { body } = await http.get(`${crds}/widgets.example.com`);
    body.spec.versions[0].schema.openAPIV3Schema.properties.spec.properties.size.minimum = 2;
    body.spec.versions.push({ ...v2, name: 'v3' });
    const watching = http.watch(`${widgets}?watch=true`);
    await watching.next();
    const { code } = await http.put(`${crds}/widgets.example.com`, body);
    t.equal(code, 200);
    for await (const _ of watching) {
      // Ends when the new schema is served.
    }
    const two = await http.merge(`${widgets}/two`, { spec: { name: 'b' } });
    t.equal(two.code, 200, two.text);
    t.equal((await http.merge(`${widgets}/two`, { spec: { size: 0 } })).code, 422);
  });

  await t.test('another version may be stored from now on; what is stored already is still read', async (t) => {
    const { body } = await http.get(`${crds}/widgets.example.com`);
    for (const version of body.spec.versions) version.storage = version.name === 'v3';
    t.equal((await http.put(`${crds}/widgets.example.com`, body)).code, 200);
    await untilCrd(http, 'widgets.example.com', (crd) => crd.status.storedVersions.length === 2);
    t.equal((await http.get(`${widgets}/two`)).body.apiVersion, 'example.com/v1');
    await http.merge(`${widgets}/two`, { spec: { size: 4 } });
    const stored = await server.store.range({ key: Buffer.from('/registry/example.com/widgets/default/two') });
    t.match(stored.kvs[0]!.value.toString(), /"apiVersion":"example.com\/v3"/);
    const latest = (await http.get(`${crds}/widgets.example.com`)).body;
    latest.spec.versions = latest.spec.versions.filter(({ name }: { name: string }) => name !== 'v1');
    latest.spec.scope = 'Cluster';
    const refused = await http.put(`${crds}/widgets.example.com`, latest);
    t.same(messages(refused).sort(), [
      'spec.scope: Invalid value: "Cluster": field is immutable',
      'status.storedVersions[0]: Invalid value: "v1": missing from spec.versions; v1 was previously a storage version, and must remain in spec.versions until a storage migration ensures no data remains persisted in v1 and removes v1 from status.storedVersions',
    ]);
  });

  await t.test('an old object keeps the fields of its version, which the stored version lacks', async (t) => {
    const version = (name: string, field: string, storage: boolean) => {
      const properties = { [field]: { type: 'string' }, both: { type: 'string' } };
      return crdVersion(name, { type: 'object', properties: { spec: { type: 'object', properties } } }, { storage });
    };
    const versions = (stored: string) => [version('v1', 'old', stored === 'v1'), version('v2', 'new', stored === 'v2')];
    const path = (name: string) => `/apis/example.com/${name}/namespaces/default/notes`;
    await http.post(crds, definition('notes', 'Note', versions('v1')));
    await untilCrd(http, 'notes.example.com');
    const spec = { old: 'kept', both: 'b' };
    await http.post(path('v1'), { apiVersion: 'example.com/v1', kind: 'Note', metadata: { name: 'a' }, spec });

    await http.merge(`${crds}/notes.example.com`, { spec: { versions: versions('v2') } });
    const probe = { apiVersion: 'example.com/v2', kind: 'Note', metadata: { name: 'probe' }, spec: { new: 'n' } };
    await soon('v2 is stored', async () => {
      const { body } = await http.post(path('v2'), probe);
      await http.delete(`${path('v2')}/probe`);
      return body.spec?.new === 'n';
    });

    const inV2 = (await http.get(`${path('v2')}/a`)).body;
    t.strictSame([inV2.apiVersion, inV2.spec], ['example.com/v2', { both: 'b' }]);
    t.strictSame((await http.get(`${path('v1')}/a`)).body.spec, spec);
    t.strictSame((await http.get(path('v1'))).body.items[0].spec, spec);
    for await (const { object } of http.watch(`${path('v1')}?watch=true`)) {
      t.has(object, { apiVersion: 'example.com/v1', spec });
      break;
    }
    t.equal((await http.delete(`${path('v1')}/a`)).code, 200);
  });

  await t.test('bad definitions are refused, names that are taken wait', async (t) => {
    const openAPIV3Schema = {
      type: 'object',
      properties: { spec: { properties: { x: { type: 'array' } } } },
      anyOf: [{ properties: { y: { type: 'string' } } }],
    };
    const bad = definition('gadgets', 'Gadget', [{ ...v1, schema: { openAPIV3Schema } }]);
    const refused = await http.post(crds, bad);
    t.equal(refused.code, 422);
    const at = 'spec.validation.openAPIV3Schema';
    const text = messages(refused).join('\n');
    t.match(text, `${at}.properties[spec].type: Required value: must not be empty for specified object fields`);
    t.match(text, `${at}.properties[spec].properties[x].items: Required value: must be specified`);
    t.match(text, `${at}.properties[y]: Required value: because it is defined in ${at}.anyOf[0].properties[y]`);
    for (const items of [5, 'x', { properties: { a: null } }, { allOf: 5 }, { properties: 'abc' }, [{}], true]) {
      const list = {
        ...v1,
        schema: { openAPIV3Schema: { type: 'object', properties: { l: { type: 'array', items } } } },
      };
      const answer = await http.post(crds, definition('lists', 'List', [list]));
      t.ok(answer.code === 400 || answer.code === 422, `${JSON.stringify(items)}: ${answer.code}`);
    }
    const own = await http.post(crds, {
      ...definition('x', 'X', [v1]),
      metadata: { name: 'x.sig.k8s.io' },
      spec: { ...definition('xs', 'X', [v1]).spec, group: 'sig.k8s.io' },
    });
    t.match(own.body.message, 'metadata.annotations[api-approved.kubernetes.io]: Required value: protected groups');

    await http.post(crds, definition('things', 'Widget', [v1]));
    await untilCrd(http, 'things.example.com', (crd) => condition(crd, 'NamesAccepted') !== undefined);
    const { body } = await http.get(`${crds}/things.example.com`);
    t.match(condition(body, 'NamesAccepted'), {
      status: 'False',
      reason: 'ListKindConflict',
      message: '"WidgetList" is already in use',
    });
    t.match(condition(body, 'Established'), { status: 'False', reason: 'NotAccepted' });
    t.equal((await http.get('/apis/example.com/v1/things')).code, 404);
  });

  await t.test('a definition is established once it gives up the name that is taken', async (t) => {
    const gizmos = definition('gizmos', 'Gizmo', [v1]);
    const names = { ...gizmos.spec.names, shortNames: ['widget'] };
    await http.create(crds, { ...gizmos, spec: { ...gizmos.spec, names } });
    await untilCrd(http, 'gizmos.example.com', (crd) => condition(crd, 'NamesAccepted')?.status === 'False');
    await http.merge(`${crds}/gizmos.example.com`, { spec: { names: { shortNames: null } } });
    await untilCrd(http, 'gizmos.example.com', (crd) => condition(crd, 'Established')?.status === 'True');
    t.equal((await http.delete(`${crds}/gizmos.example.com`)).code, 200);
  });

  await t.test('a definition takes its objects with it', async (t) => {
    await http.merge(`${widgets}/one`, { metadata: { finalizers: ['example.com/hold'] } });
    // Objects of all namespaces are never deleted in one request.
    t.equal((await http.delete('/apis/example.com/v1/widgets')).code, 404);
    const tried = await http.delete(`${crds}/widgets.example.com?dryRun=All`);
    t.equal(condition(tried.body, 'Terminating')?.reason, 'InstanceDeletionPending');
    t.notOk((await http.get(`${crds}/widgets.example.com`)).body.metadata.deletionTimestamp);
    const deletion = await http.delete(`${crds}/widgets.example.com`);
    t.equal(deletion.code, 200);
    t.equal(condition(deletion.body, 'Terminating')?.reason, 'InstanceDeletionPending');
    t.equal(deletion.body.metadata.generation, tried.body.metadata.generation);
    t.same(deletion.body.metadata.finalizers, ['customresourcecleanup.apiextensions.k8s.io']);
    await untilCrd(http, 'widgets.example.com', (crd) => condition(crd, 'Terminating')?.status === 'True');
    const late = await http.post(widgets, widget('late', { size: 3 }));
    t.equal(late.code, 403);
    t.match(late.body.message, /create not allowed while custom resource definition is terminating$/);
    const events = http.watch(`${crds}?watch=true&fieldSelector=metadata.name=widgets.example.com`);
    // The watch is open before the CRD can go.
    await events.next();
    await http.merge(`${widgets}/one`, { metadata: { finalizers: null } });
    for await (const { type } of events) if (type === 'DELETED') break;
    const left = await server.store.range({
      key: Buffer.from('/registry/example.com/widgets/'),
      rangeEnd: Buffer.from('/registry/example.com/widgets0'),
    });
    t.equal(left.kvs.length, 0);
    await untilCrd(http, 'things.example.com');
    t.pass('the name that was taken is free for the one that waited');
  });
});

import { readFileSync } from 'node:fs';
import t from 'tap';
import { formatFacts, generateApiFacts } from './generate.ts';

const gvk = (kind: string, group = 'toys.k8s.io') => ({ group, version: 'v1', kind });
const action = (name: string, kind = gvk('Kite')) => ({
  'x-kubernetes-action': name,
  'x-kubernetes-group-version-kind': kind,
});
const kites = '/apis/toys.k8s.io/v1/namespaces/{namespace}/kites';

const swagger = JSON.stringify({
  definitions: {
    'io.k8s.toy-box.v1.Tail': {
      type: 'string',
      format: 'int-or-string',
      'x-kubernetes-group-version-kind': [gvk('Tail'), gvk('Tail', '')],
    },
    'io.k8s.toy-box.v1.Kite': {
      properties: {
        kind: { type: 'string' },
        sizes: { additionalProperties: { type: 'integer', format: 'int32' }, 'x-kubernetes-map-type': 'atomic' },
        tails: {
          items: { $ref: '#/definitions/io.k8s.toy-box.v1.Tail' },
          'x-kubernetes-list-type': 'map',
          'x-kubernetes-list-map-keys': ['name'],
          'x-kubernetes-patch-merge-key': 'name',
          'x-kubernetes-patch-strategy': 'merge',
        },
      },
      required: ['tails'],
      'x-kubernetes-group-version-kind': [gvk('Kite')],
    },
  },
  paths: {
    '/version/': { get: {} },
    '/api/v1/namespaces/{name}': { get: action('get', gvk('Namespace', '')) },
    [`${kites}/{name}/scale`]: { put: action('put', gvk('Scale', 'autoscaling')) },
    [kites]: { get: action('list'), post: action('post'), parameters: [] },
    '/apis/toys.k8s.io/v1/kites': { get: action('list') },
    '/apis/toys.k8s.io/v1/watch/kites': { get: action('watchlist') },
  },
});

const proto = `/* A licence
*/
syntax = "proto2";
package k8s.io.toy_box.v1;
// Matches kites/* }
message Kite {
  map<string, int32> sizes = 2;
  // Matches */scale
  repeated Tail tails = 7;
}
message Tail {
}
`;

const generate = (protoText: string, swaggerText = swagger, version = 'v1.37'): string =>
  generateApiFacts(
    t.testdir({
      api: { 'openapi-spec': { 'swagger.json': swaggerText } },
      staging: { src: { 'k8s.io': { toys: { 'generated.proto': protoText } } } },
    }),
    version,
  );

t.test('schemas are joined with their messages, and resources follow from paths', async (t) => {
  const text = generate(proto);
  t.strictSame(JSON.parse(text), {
    version: 'v1.37',
    definitions: {
      'io.k8s.toy-box.v1.Tail': { proto: 'k8s.io.toy_box.v1.Tail', t: 'int-or-string' },
      'io.k8s.toy-box.v1.Kite': {
        fields: {
          kind: { t: 'string' },
          sizes: { t: { map: 'int32' }, n: 2, w: 'map<string, int32>', mapType: 'atomic' },
          tails: {
            t: ['@io.k8s.toy-box.v1.Tail'],
            n: 7,
            w: 'Tail',
            listType: 'map',
            listMapKeys: ['name'],
            mergeKey: 'name',
            strategy: 'merge',
          },
        },
        gvk: ['toys.k8s.io', 'v1', 'Kite'],
        proto: 'k8s.io.toy_box.v1.Kite',
        required: ['tails'],
      },
    },
    resources: {
      '/v1/namespaces': { kind: 'Namespace', namespaced: false, verbs: ['get'] },
      'toys.k8s.io/v1/kites': {
        kind: 'Kite',
        namespaced: true,
        verbs: ['create', 'list'],
        sub: { scale: { kind: ['autoscaling', 'v1', 'Scale'], verbs: ['update'] } },
      },
    },
  });
  t.match(text, /^ +"kind": \{"t": "string"\},$/m, 'a field is a line');
  t.equal(generate(`\ufeff${proto.replaceAll('\n', '\r\n')}`, `\ufeff${swagger}`), text);
});

t.test('incomplete or unknown input is refused', async (t) => {
  t.throws(() => generate(''), /no generated.proto has the message k8s.io.toy_box.v1.Tail/);
  t.throws(() => generate(proto.slice(0, -2)), /generated.proto ends inside a message/);
  t.throws(() => generate(proto.replace('repeated', 'oneof')), /generated.proto:9: cannot read "oneof/);
  t.throws(() => generate(proto, '{"openapi": "3.0.0"}'), /swagger.json: it is not an OpenAPI v2 document/);
  t.throws(() => generate(proto, swagger, '1.37.0'), /must be like v1.37/);
});

t.test("the committed file has the generator's format", async (t) => {
  const text = readFileSync(new URL('../../daemon/apimachinery/kubernetes-api.json', import.meta.url), 'utf8');
  t.ok(text === `${formatFacts(JSON.parse(text))}\n`);
});

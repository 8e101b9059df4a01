import type { Answer } from '../../../../daemon/api/testing/http.ts';
import { eventually } from '../../../harness/test-node.ts';
import type { Survey } from './survey.ts';

type Json = Answer['body'];

const group = 'published.example.com';
const text = { type: 'string' };
const open = { 'x-kubernetes-preserve-unknown-fields': true };
const embedded = { type: 'object', 'x-kubernetes-embedded-resource': true };

/** By kind: its schema. */
const schemas: Readonly<Record<string, object>> = {
  Bare: { type: 'object' },
  Open: { type: 'object', description: 'Own: anything.', ...open, properties: { a: text } },
  Rich: {
    type: 'object',
    description: 'Own: much.',
    required: ['spec'],
    'x-kubernetes-validations': [{ rule: 'has(self.spec)', message: 'a' }],
    properties: {
      apiVersion: { ...text, description: 'Own: a version.' },
      metadata: { type: 'object', properties: { name: { ...text, maxLength: 9 } } },
      status: { type: 'object', ...open },
      spec: {
        type: 'object',
        required: ['maybe', 'count'],
        oneOf: [{ required: ['count'] }, { required: ['port'] }],
        properties: {
          maybe: { ...text, nullable: true, default: 'a' },
          count: {
            type: 'integer',
            format: 'int32',
            minimum: 0,
            exclusiveMaximum: true,
            maximum: 9,
            multipleOf: 3,
            default: 3,
          },
          titled: {
            ...text,
            title: 'A',
            example: 'a',
            externalDocs: { url: 'https://example.com' },
            enum: ['a'],
            pattern: 'a',
            minLength: 0,
          },
          odd: { ...text, format: 'unheard-of' },
          when: { ...text, format: 'date-time', nullable: false },
          port: { 'x-kubernetes-int-or-string': true },
          size: { 'x-kubernetes-int-or-string': true, anyOf: [{ type: 'integer' }, text], pattern: '1' },
          any: open,
          anyList: { type: 'array', ...open, items: text },
          anyText: { ...text, ...open },
          maybeList: { type: 'array', nullable: true, items: text },
          maybeObject: { type: 'object', nullable: true, required: ['a'], properties: { a: text } },
          keyed: {
            type: 'array',
            'x-kubernetes-list-type': 'map',
            'x-kubernetes-list-map-keys': ['a'],
            items: { type: 'object', required: ['a'], properties: { a: text } },
          },
          map: {
            type: 'object',
            'x-kubernetes-map-type': 'atomic',
            required: ['a'],
            additionalProperties: { ...text, nullable: true },
          },
          free: { type: 'object', additionalProperties: true },
          inner: { ...embedded, required: ['spec'], properties: { spec: text, kind: { ...text, enum: ['A'] } } },
          anyInner: { ...embedded, ...open },
        },
      },
    },
  },
};

function schemaNamed(kind: string, openAPIV3Schema: object): object {
  const plural = `${kind.toLowerCase()}s`;
  const scale = { specReplicasPath: '.spec.count', statusReplicasPath: '.status.count' };
  const more = kind === 'Rich' && {
    subresources: { status: {}, scale },
    selectableFields: [{ jsonPath: '.spec.odd' }],
  };
  const version = (name: string) => ({
    name,
    served: name !== 'v3',
    storage: name === 'v1',
    schema: { openAPIV3Schema },
    ...more,
  });
  const names = { plural, kind, ...(more && { listKind: 'Riches', shortNames: ['r'], categories: ['all'] }) };
  return {
    metadata: { name: `${plural}.${group}` },
    spec: { group, names, scope: more ? 'Namespaced' : 'Cluster', versions: ['v1', 'v2beta1', 'v3'].map(version) },
  };
}

/** Without the descriptions that are a server's own words, and with parameters by their names, wherever the document keeps them. */
export function withoutProse(value: Json, document: Json): Json {
  const named = (parameters: Json[]) =>
    parameters.map((one) => (one.$ref === undefined ? one : document.parameters[one.$ref.split('/').at(-1)]));
  const view = (key: string, found: Json): Json => {
    if (key === 'description' && typeof found === 'string') return found.startsWith('Own') ? found : undefined;
    if (key === 'parameters' && Array.isArray(found))
      return Object.fromEntries(named(found).map((one) => [one.in === 'path' ? `{${one.name}}` : one.name, one]));
    return (key === 'consumes' || key === 'produces') && found ? found.toSorted().join() : found;
  };
  return JSON.parse(JSON.stringify(value ?? null, view));
}

/** What discovery and OpenAPI say of custom resources. */
export const publication: Survey = async () => ({
  async visit({ admin, see }) {
    for (const [kind, schema] of Object.entries(schemas)) {
      const made = await admin.post(
        '/apis/apiextensions.k8s.io/v1/customresourcedefinitions',
        schemaNamed(kind, schema),
      );
      see(kind, made.body.message);
    }
    const accept = 'application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList';
    const paths = ['/apis', '/openapi/v2', `/openapi/v3/apis/${group}/v1`];
    const read = (path: string) => admin.get(path, path === '/apis' ? { accept } : {});
    for (const path of paths)
      await eventually(path, async () => {
        const { text: document } = await read(path);
        return Object.keys(schemas).every((kind) => document.includes(`"${kind}"`));
      });
    const [discovery, older, newer] = await Promise.all(paths.map(async (path) => (await read(path)).body));
    see(
      'aggregated discovery',
      discovery.items.find(({ metadata }: Json) => metadata.name === group),
    );
    see('the head of v3', { ...newer, paths: undefined, components: Object.keys(newer.components) });
    for (const [flavour, document] of Object.entries({ v2: older, v3: newer })) {
      const parts = { ...document.paths, ...(document.definitions ?? document.components.schemas) };
      const own = Object.keys(parts)
        .filter((name) => /published.*\bv1\b/.test(name))
        .sort();
      see(`${flavour} has`, own.join());
      for (const name of own.filter((one) => !one.includes('/opens')))
        see(`${flavour} ${name}`, withoutProse(parts[name], document));
    }
  },
});

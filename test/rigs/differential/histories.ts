import * as fc from 'fast-check';
import { seed as firstSeed } from '../../../daemon/lib/testing/seed.ts';
import { eventually } from '../../harness/test-node.ts';
import { comparable, differencesOf } from './differences.ts';
import { withEmptyValues, withUnions } from './empty-values.ts';
import type { Pair, Request } from './pair.ts';

/** Several managers apply to and patch one object, at random: what comes of a patch depends on all that went before it. */

type Json = Record<string, unknown>;
type Part = fc.Arbitrary<unknown>;

/** Few names and values, so that writers get in each other's way. */
const name = fc.constantFrom('a', 'b', 'c');
const number = fc.constantFrom(1, 2);
const some = (fields: Record<string, Part>, requiredKeys: string[] = []) =>
  fc.record(fields, { requiredKeys, noNullPrototype: true });
const mapOf = (value: Part) => fc.dictionary(name, value, { minKeys: 1, maxKeys: 2, noNullPrototype: true });
const listOf = (item: Part, key?: string) =>
  fc.uniqueArray(item, {
    minLength: 1,
    maxLength: 3,
    selector: (one) => (key === undefined ? one : (one as Json)[key]),
  });

/** `isPatch`: with nulls and the directives of strategic merge patches. */
function workload(isPatch: boolean): fc.Arbitrary<Json> {
  const rarely = (odd: Part, usual: Part) =>
    isPatch ? fc.oneof({ arbitrary: odd, weight: 1 }, { arbitrary: usual, weight: 6 }) : usual;
  const orNull = (part: Part) => rarely(fc.constant(null), part);
  const keyed = (fields: Record<string, Part>, required: string[] = []) => {
    return listOf(
      rarely(
        some({ name, $patch: fc.constant('delete') }, ['name', '$patch']),
        some({ name, ...fields }, ['name', ...required]),
      ),
      'name',
    );
  };
  /** The order names what the patch has, and may name one more. */
  const withOrder = (spec: Json, more: string, place: number): Json => {
    const names = (spec['containers'] as Json[]).filter((item) => !('$patch' in item)).map((item) => item['name']);
    if (!names.includes(more)) names.splice(place, 0, more);
    return { ...spec, '$setElementOrder/containers': names.map((one) => ({ name: one })) };
  };
  const ordered = (part: fc.Arbitrary<Json>) =>
    rarely(
      fc.tuple(part, name, fc.nat(2)).map((all) => withOrder(...all)),
      part,
    );
  const container = {
    image: name,
    args: orNull(listOf(name)),
    env: orNull(listOf(some({ name, value: orNull(name) }, ['name']), 'name')),
    ports: orNull(listOf(fc.constantFrom({ containerPort: 1 }, { containerPort: 2, protocol: 'UDP' }))),
    resources: orNull(some({ limits: orNull(some({ cpu: fc.constantFrom('1', '2') }, ['cpu'])) }, ['limits'])),
  };
  const spec = some(
    {
      containers: keyed(container, ['image']),
      nodeSelector: orNull(mapOf(orNull(name))),
      securityContext: orNull(some({ runAsUser: orNull(number), fsGroup: number })),
      tolerations: orNull(listOf(some({ key: name }, ['key']), 'key')),
      volumes: orNull(keyed({ emptyDir: some({ medium: fc.constant('Memory') }) }, ['emptyDir'])),
    },
    ['containers'],
  );
  const finalizers = (...names: string[]) => listOf(fc.constantFrom(...names.map((one) => `example.com/${one}`)));
  const metadata = some({
    labels: orNull(mapOf(orNull(name))),
    finalizers: orNull(isPatch ? finalizers('a', 'b') : finalizers('a', 'b', 'c')),
    ...(isPatch && { '$deleteFromPrimitiveList/finalizers': finalizers('c') }),
  });
  return some({ metadata, template: some({ spec: ordered(spec) }, ['spec']) }, isPatch ? [] : ['template']);
}

const integer = { type: 'integer' };
const pairSchema = { type: 'object', properties: { x: integer, y: { ...integer, default: 1 } } };
const customFields = {
  set: { type: 'array', items: { type: 'string' }, 'x-kubernetes-list-type': 'set' },
  keyed: {
    type: 'array',
    'x-kubernetes-list-type': 'map',
    'x-kubernetes-list-map-keys': ['name'],
    items: { type: 'object', required: ['name'], properties: { name: { type: 'string' }, pair: pairSchema } },
  },
  plain: { type: 'array', items: integer },
  pairs: { type: 'object', additionalProperties: pairSchema },
  whole: { ...pairSchema, 'x-kubernetes-map-type': 'atomic' },
  free: { type: 'object', 'x-kubernetes-preserve-unknown-fields': true },
};

/** Kubernetes refuses an applied null, unless the schema allows it or has a default. */
const nullable = (schema: Json): Json => ({
  ...schema,
  nullable: true,
  ...Object.fromEntries(
    Object.entries(schema).flatMap(([key, below]) => {
      if (key === 'additionalProperties') return [[key, nullable(below as Json)]];
      if (key === 'items') return [[key, { ...nullable(below as Json), nullable: false }]];
      if (key !== 'properties') return [];
      const fields = Object.entries(below as Record<string, Json>);
      return [[key, Object.fromEntries(fields.map(([field, one]) => [field, field === 'name' ? one : nullable(one)]))]];
    }),
  ),
});

function custom(): fc.Arbitrary<Json> {
  const pair = some({ x: number, y: number });
  const fields = {
    set: listOf(name),
    keyed: listOf(some({ name, pair }, ['name']), 'name'),
    plain: listOf(number),
    pairs: mapOf(pair),
    whole: pair,
    free: some({ one: number, list: listOf(number), map: mapOf(number) }),
  };
  return some({ spec: some(fields), status: some(fields) });
}

interface Subject {
  readonly type: Json;
  readonly collection: string;
  readonly applied: fc.Arbitrary<Json>;
  readonly patchType: string;
  readonly patches: fc.Arbitrary<Json>;
  readonly subresources: readonly string[];
}

const subjects: Readonly<Record<string, Subject>> = {
  PodTemplate: {
    type: { apiVersion: 'v1', kind: 'PodTemplate' },
    collection: '/api/v1/namespaces/default/podtemplates',
    applied: workload(false),
    patchType: 'strategic-merge-patch+json',
    patches: workload(true),
    subresources: [''],
  },
  Thing: {
    type: { apiVersion: 'example.com/v1', kind: 'Thing' },
    collection: '/apis/example.com/v1/things',
    applied: custom(),
    patchType: 'merge-patch+json',
    patches: custom(),
    subresources: ['', '', '/status'],
  },
  EmptyPodTemplate: {
    type: { apiVersion: 'v1', kind: 'PodTemplate' },
    collection: '/api/v1/namespaces/kube-public/podtemplates',
    applied: withEmptyValues(withUnions(workload(false)), [
      'name',
      'image',
      'cpu',
      'sizeLimit',
      'port',
      'containerPort',
      'protocol',
      'template',
      'spec',
    ]),
    patchType: 'strategic-merge-patch+json',
    patches: workload(true),
    subresources: [''],
  },
  EmptyBlank: {
    type: { apiVersion: 'example.com/v1', kind: 'Blank' },
    collection: '/apis/example.com/v1/blanks',
    applied: withEmptyValues(
      fc.tuple(custom(), some({ labels: mapOf(name) })).map(([body, metadata]) => ({ ...body, metadata })),
      ['name'],
    ),
    patchType: 'merge-patch+json',
    patches: custom(),
    subresources: ['', '', '/status'],
  },
};

async function defineKind(pair: Pair, kind: string, part: Json): Promise<void> {
  const plural = `${kind.toLowerCase()}s`;
  const schema = { openAPIV3Schema: { type: 'object', properties: { spec: part, status: part } } };
  const versions = [{ name: 'v1', served: true, storage: true, subresources: { status: {} }, schema }];
  const spec = { group: 'example.com', scope: 'Cluster', names: { plural, kind }, versions };
  const body = { metadata: { name: `${plural}.example.com` }, spec };
  await pair.send({ method: 'POST', path: '/apis/apiextensions.k8s.io/v1/customresourcedefinitions', body });
  const list = { method: 'GET', path: `/apis/example.com/v1/${plural}` };
  await eventually(plural, async () => (await pair.send(list)).every(({ code }) => code === 200));
}

function writesTo(
  { type, collection, applied, patchType, patches, subresources }: Subject,
  object: string,
): fc.Arbitrary<Request> {
  const request = (query: string, contentType: string, body: Json): Request => ({
    method: 'PATCH',
    path: `${collection}/${object}${query}`,
    headers: { 'content-type': `application/${contentType}` },
    body,
  });
  const place = fc
    .tuple(fc.constantFrom(...subresources), name)
    .map(([part, manager]) => `${part}?fieldManager=${manager}`);
  const apply = fc.tuple(place, fc.boolean(), applied).map(([query, force, body]) =>
    request(`${query}&force=${force}`, 'apply-patch+yaml', {
      ...type,
      ...body,
      metadata: { name: object, ...(body['metadata'] as Json) },
    }),
  );
  return fc.oneof(
    apply,
    apply,
    fc.tuple(place, patches).map(([query, body]) => request(query, patchType, body)),
  );
}

const histories = 400;
const steps = 12;

/** A history ends at its first difference: all that follows would differ too. `only`: by kind. */
export async function compareHistories(pair: Pair, only: RegExp): Promise<void> {
  const part = { type: 'object', properties: customFields };
  await defineKind(pair, 'Thing', part);
  await defineKind(pair, 'Blank', nullable(part));
  pair.report.isBrief = true;
  for (const [kind, subject] of Object.entries(subjects).filter(([one]) => only.test(one))) {
    for (let seed = firstSeed; seed < firstSeed + histories; seed++) {
      const told: string[] = [];
      for (const request of await fc.sample(fc.noBias(writesTo(subject, `history-${seed}`)), {
        seed,
        numRuns: steps,
      })) {
        const [ours, theirs] = await pair.send(request);
        const differences = differencesOf(comparable(ours), comparable(theirs));
        const step = `${request.path.slice(subject.collection.length)} ${JSON.stringify(request.body)}`;
        pair.report.add([`${kind}# history`, ...told, step].join('\n    '), differences);
        if (ours.code < 300) told.push(step);
        if (differences.length > 0 && Math.min(ours.code, theirs.code) < 300) break;
      }
    }
  }
}

import { BinaryReader } from '@bufbuild/protobuf/wire';
import * as fc from 'fast-check';
import t from 'tap';
import { goFields } from '../../apimachinery/codec/go-fields.ts';
import { apiFacts, type FieldType, schemaNamed } from '../../apimachinery/codec/schema.ts';
import { equalJson } from '../../apimachinery/json-value.ts';
import { decodeProtobuf } from './decode.ts';
import { encodeMessage, fillMessage } from './encode.ts';
import { decodeObject, encodeObject, encodeWatchFrame, listHead, payload, sealEnvelope } from './envelope.ts';
import { isRawJson, type WireField, wireLayout } from './layout.ts';

/** A value of a type with no zero values in it: those that readers cannot tell from absent ones. */
function typeValue(type: FieldType, depth: number): fc.Arbitrary<unknown> {
  if (typeof type !== 'string') {
    if (Array.isArray(type))
      return fc.array(typeValue(type[0] as FieldType, depth + 1), { minLength: 1, maxLength: 2 });
    const key = fc.constantFrom('a', 'b', 'c.d/e');
    return fc.dictionary(key, typeValue((type as { map: FieldType }).map, depth + 1), { minKeys: 1, maxKeys: 2 });
  }
  if (type.startsWith('@')) return definitionValue(type.slice(1), depth);
  switch (type) {
    case 'string':
      return fc.string({ minLength: 1, maxLength: 8, unit: 'grapheme' });
    case 'boolean':
      return fc.constant(true);
    case 'byte':
      return fc.uint8Array({ minLength: 1, maxLength: 8 }).map((bytes) => Buffer.from(bytes).toString('base64'));
    case 'int32':
      return fc.integer().filter((value) => value !== 0);
    case 'int64':
      return fc.maxSafeInteger().filter((value) => value !== 0);
    case 'double':
      return fc.integer({ min: 1 }).map((value) => value / 4);
    default:
      return fc.constant({ any: [1, 'x', null] });
  }
}

const zeros: Readonly<Record<string, unknown>> = { string: '', boolean: false, int32: 0, int64: 0 };

/** The same, and zero where that is not the same as absent. */
function fieldValue(definition: string, field: string, type: FieldType, depth: number): fc.Arbitrary<unknown> {
  const value = typeValue(type, depth);
  const { isPointer, isAlwaysWritten } = goFields(definition).get(field)!;
  const says = isPointer || isAlwaysWritten;
  return says && typeof type === 'string' && type in zeros ? fc.oneof(value, fc.constant(zeros[type])) : value;
}

function definitionValue(name: string, depth: number): fc.Arbitrary<unknown> {
  const definition = schemaNamed(name);
  const date = fc.date({ min: new Date('1970-01-02'), max: new Date('2100-01-01'), noInvalidDate: true });
  if (name.endsWith('.Time')) return date.map((value) => `${value.toISOString().slice(0, 19)}Z`);
  if (name.endsWith('.MicroTime')) return date.map((value) => `${value.toISOString().slice(0, 23)}123Z`);
  if (name.endsWith('.Quantity')) return fc.constantFrom('1', '100m', '2Gi');
  if (name.endsWith('.IntOrString')) return fc.oneof(fc.integer(), fc.constantFrom('25%', 'http'));
  if (name.endsWith('OrBool')) return fc.oneof(fc.boolean(), fc.constant({ type: 'string' }));
  if (name.endsWith('OrStringArray')) return fc.oneof(fc.constant(['a', 'b']), fc.constant({ type: 'string' }));
  if (name.endsWith('OrArray')) return fc.oneof(fc.constant([{ type: 'string' }]), fc.constant({ type: 'string' }));
  if (definition.fields === undefined) return fc.constant(isRawJson(name) ? { raw: true } : {});
  if (depth > 5) return fc.constant({});
  const fields = Object.entries(definition.fields).filter(([field]) => field !== 'apiVersion' && field !== 'kind');
  const values = fields.map(([field, { t: type }]) => [field, fieldValue(name, field, type, depth + 1)]);
  return fc.record(Object.fromEntries(values), { requiredKeys: [] });
}

t.test('every field has a number: from kubernetes-api.json, or else from layout.ts', async (t) => {
  const namesIn = (layout: ReadonlyMap<number, WireField>): string[] =>
    [...layout.values()].flatMap(({ name, inline }) => (inline === undefined ? name : namesIn(inline)));
  const missing = Object.entries(apiFacts.definitions).flatMap(([name, { proto, fields }]) => {
    if (proto === undefined || fields === undefined) return [];
    // The envelope has the kind and the version.
    const numbered = ['apiVersion', 'kind', ...namesIn(wireLayout(name))];
    return Object.keys(fields).flatMap((field) => (numbered.includes(field) ? [] : `${name}.${field}`));
  });
  t.strictSame(missing, []);
});

t.test('every kind survives the wire', async (t) => {
  const kinds = Object.entries(apiFacts.definitions).filter(
    ([name, { gvk, fields }]) => gvk !== undefined && fields?.['metadata'] !== undefined && !name.endsWith('List'),
  );
  t.ok(kinds.length > 50);
  for (const [name] of kinds) {
    await fc.assert(
      fc.property(definitionValue(name, 3), (value) =>
        equalJson(decodeProtobuf(name, encodeMessage(name, value as object)), value),
      ),
      { numRuns: 5 },
    );
  }
});

t.test('zero, false and the empty string survive where they say something', async (t) => {
  const budget = (maxUnavailable: unknown) => ({ spec: { maxUnavailable } });
  const said: [definition: string, value: object][] = [
    ['policy.v1.PodDisruptionBudget', budget(0)],
    ['policy.v1.PodDisruptionBudget', budget('')],
    ['policy.v1.PodDisruptionBudget', budget('0%')],
    ['apps.v1.Deployment', { spec: { strategy: { rollingUpdate: { maxSurge: 1, maxUnavailable: 0 } } } }],
    ['discovery.v1.EndpointSlice', { endpoints: [{ addresses: ['::1'], conditions: { ready: false } }] }],
    ['core.v1.PersistentVolumeClaim', { spec: { storageClassName: '' } }],
    ['core.v1.PodStatus', { containerStatuses: [{ name: 'a', started: false }] }],
    [
      'admissionregistration.v1beta1.MutatingAdmissionPolicy',
      { spec: { variables: [{ name: 'a', expression: '1' }] } },
    ],
    ['core.v1.PersistentVolume', { spec: { iscsi: { initiatorName: '' } } }],
  ];
  for (const [definition, value] of said) {
    const name = `io.k8s.api.${definition}`;
    t.strictSame(decodeProtobuf(name, encodeMessage(name, value)), value);
  }
});

t.test('messages with nothing in them, and null, survive', async (t) => {
  const name = 'io.k8s.apiextensions-apiserver.pkg.apis.apiextensions.v1.CustomResourceDefinition';
  const schema = { openAPIV3Schema: { enum: [0, null, ''] } };
  const definition = { spec: { versions: [{ name: 'v1', schema, subresources: { status: {} } }] } };
  t.strictSame(decodeProtobuf(name, encodeMessage(name, definition)), definition);
});

t.test('zero is as good as none where nothing else can be meant', async (t) => {
  const name = 'io.k8s.api.core.v1.Pod';
  const pod = { metadata: { generation: 0 }, spec: { hostNetwork: false, restartPolicy: '', priority: 0 } };
  t.strictSame(decodeProtobuf(name, encodeMessage(name, pod)), { metadata: {}, spec: { priority: 0 } });
});

t.test('a pod, byte by byte', async (t) => {
  const pod = {
    metadata: { name: 'a' },
    spec: { containers: [{ name: 'c' }], volumes: [{ name: 'v', emptyDir: {} }] },
  };
  t.equal(
    Buffer.from(encodeMessage('io.k8s.api.core.v1.Pod', pod)).toString('hex'),
    `0a030a0161${'120e'}${'0a07'}${'0a0176'}${'12021200'}${'1203'}${'0a0163'}`,
  );
});

t.test('the verbs of a resource, byte by byte', async (t) => {
  const name = 'io.k8s.apimachinery.pkg.apis.meta.v1.APIResource';
  const resource = { name: 'a', verbs: ['get', 'b'] };
  const bytes = encodeMessage(name, resource);
  t.equal(Buffer.from(bytes).toString('hex'), `0a0161${'2208'}${'0a03676574'}${'0a0162'}`);
  t.strictSame(decodeProtobuf(name, bytes), resource);
});

t.test('objects travel in an envelope', async (t) => {
  const configMap = { apiVersion: 'v1', kind: 'ConfigMap', metadata: { name: 'a' }, data: { b: 'c' } };
  const bytes = encodeObject(configMap);
  t.equal(bytes.subarray(0, 4).toString('latin1'), 'k8s\0');
  t.strictSame(decodeObject(bytes), configMap);
  t.throws(() => encodeObject({ apiVersion: 'example.com/v1', kind: 'Widget' }), /has no protobuf form/);
  t.throws(() => decodeObject(Buffer.from('{}')), /does not appear to be a protobuf message/);
});

t.test('a list in parts is the list as a whole', async (t) => {
  const items = ['a', 'b'].map((name) => ({ metadata: { name } }));
  const parts = items.map((item) => payload((writer) => fillMessage('io.k8s.api.core.v1.Pod', item, writer)));
  const metadata = encodeMessage('io.k8s.apimachinery.pkg.apis.meta.v1.ListMeta', { resourceVersion: '7' });
  const size = parts.reduce((sum, part) => sum + part.length, 0);
  const streamed = Buffer.concat([listHead('v1', 'PodList', metadata, size), ...parts]);
  const list = { metadata: { resourceVersion: '7' }, items };
  const whole = sealEnvelope('v1', 'PodList', (writer) => fillMessage('io.k8s.api.core.v1.PodList', list, writer));
  t.equal(streamed.toString('hex'), whole.toString('hex'));
});

t.test('watch frames', async (t) => {
  const object = encodeObject({ apiVersion: 'v1', kind: 'Namespace', metadata: { name: 'a' } });
  const frame = encodeWatchFrame('ADDED', object);
  t.equal(frame.readUInt32BE(), frame.length - 4);
  const reader = new BinaryReader(frame.subarray(4));
  t.strictSame([reader.tag()[0], reader.string(), reader.tag()[0]], [1, 'ADDED', 2]);
  const raw = new BinaryReader(reader.bytes());
  raw.tag();
  t.strictSame(decodeObject(Buffer.from(raw.bytes())).metadata, { name: 'a' });
});

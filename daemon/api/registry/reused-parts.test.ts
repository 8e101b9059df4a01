import assert from 'node:assert/strict';
import { mock } from 'node:test';
import * as fc from 'fast-check';
import t from 'tap';
import { copyJson } from '../../apimachinery/json-value.ts';
import type { KubernetesObject, Resource } from '../../apimachinery/resource.ts';
import { pods, serviceaccounts } from '../../apimachinery/types/resources.ts';
import { resourceRows } from '../resources/table.ts';
import { serveApi } from '../testing/serve-api.ts';

const { server, client } = await serveApi(t);
const key = { namespace: 'default', name: 'a' };
await client.create(serviceaccounts, { metadata: { namespace: 'default', name: 'default' } });

type Subject = KubernetesObject & { spec?: object; status?: object };

const labels = { app: 'a' };
const podSpec = { containers: [{ name: 'c', image: 'i', args: ['é"\u{1F600}'], resources: { limits: { cpu: '1' } } }] };
const workloadSpec = { selector: { matchLabels: labels }, template: { metadata: { labels }, spec: podSpec } };

const step = fc.record({
  verb: fc.constantFrom('merge', 'strategic', 'update', 'delete'),
  subresource: fc.constantFrom('', 'status'),
  fieldManager: fc.constantFrom('one', 'twö'),
  fields: fc.subarray<'metadata' | 'spec' | 'status'>(['metadata', 'spec', 'status']),
  count: fc.integer({ min: 1, max: 3 }),
});
type Step = typeof step extends fc.Arbitrary<infer T> ? T : never;

const parse = (text: string): unknown => JSON.parse(text);

/** A write that changes a cached object in place then throws. */
function freeze<T>(value: T): T {
  if (typeof value === 'object' && value !== null) Object.values(Object.freeze(value)).forEach(freeze);
  return value;
}

function write(resource: Resource<Subject>, old: Subject, { verb, fields, count, ...options }: Step): Promise<unknown> {
  if (verb === 'delete') return client.delete(resource, key);
  const changes = {
    metadata: { annotations: { managedFields: `ü"managedFields":0${count}` } },
    spec: { replicas: count, activeDeadlineSeconds: 9 },
    status: { replicas: count, podIP: `10.0.0.${count}`, conditions: [{ type: `T${count}`, status: 'True' }] },
  };
  const body: Subject = verb === 'update' ? { ...old } : {};
  for (const name of fields) body[name] = { ...body[name], ...changes[name] };
  return verb === 'update'
    ? client.update(resource, body, options)
    : client.patch(resource, key, body, { ...options, type: verb });
}

/**
 * The cache holds a decoded object weakly. If it were collected between a read and an update, the update would be
 * handled as that of a copy, whose `managedFields` get another place among the keys. So what was read is kept here.
 */
const readObjects = new Set<Subject>();

/** Returns the stored text after each step. */
async function play(
  resource: Resource<Subject>,
  steps: readonly Step[],
  held: (old: Subject) => Subject,
): Promise<string[]> {
  const spec = resource.kind === 'Pod' ? { ...podSpec, automountServiceAccountToken: false } : workloadSpec;
  const { metadata } = await client.create(resource, {
    metadata: { ...key, generateName: 'a', finalizers: ['a.b/c'] },
    spec,
  });
  const storeKey = Buffer.from(`/registry/${resource.resource}/default/a`);
  const texts: string[] = [];
  for (const one of steps) {
    const old = await client.get(resource, key);
    readObjects.add(old);
    await write(resource, held(old), one);
    texts.push((await server.store.range({ key: storeKey })).kvs[0]!.value.toString().replace(metadata!.uid!, ''));
  }
  await server.store.deleteRange({ key: storeKey });
  readObjects.clear();
  return texts;
}

t.test('writes that reuse stored parts store the same bytes as writes that do not', async (t) => {
  mock.timers.enable({ apis: ['Date'], now: Date.now() });
  t.teardown(() => mock.timers.reset());
  const rows = resourceRows.filter(({ reusesParts }) => reusesParts !== undefined);
  t.strictSame(rows.map(({ handle }) => handle.kind).sort(), ['Deployment', 'Pod', 'ReplicaSet', 'StatefulSet']);
  for (const row of rows) {
    const { reusesParts, handle } = row;
    await fc.assert(
      fc.property(fc.array(step, { minLength: 4, maxLength: 8 }), async (steps) => {
        Object.assign(row, { reusesParts: undefined });
        const expected = await play(handle, steps, freeze);
        // A copy's managed fields are decoded and sorted again, and keep their place among the keys.
        assert.deepEqual((await play(handle, steps, copyJson)).map(parse), expected.map(parse));
        Object.assign(row, { reusesParts });
        assert.deepEqual(await play(handle, steps, freeze), expected);
      }),
      { numRuns: 10 },
    );
  }
});

t.test('the pods of a template have the managed fields that a named pod gets', async (t) => {
  const fieldsOf = async (name: string, container: string): Promise<unknown> => {
    const metadata = { namespace: 'default', generateName: 'b', name };
    const spec = { containers: [{ name: container, image: 'i' }] };
    return freeze(await client.create(pods, { metadata, spec }, { dryRun: true })).metadata.managedFields![0]!.fieldsV1;
  };
  for (const container of ['x', 'x', 'y', 'x'])
    t.strictSame(await fieldsOf('', container), await fieldsOf('b', container));
});

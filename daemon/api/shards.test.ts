import t from 'tap';
import { serveApi } from './testing/serve-api.ts';
import { crds, untilCrd } from './testing/set-up.ts';

const { http } = await serveApi(t);

const [first, middle, last] = ['0x0000000000000000', '0x8000000000000000', '0x10000000000000000'];
const range = (field: string, start: string, end: string) =>
  `shardRange(object.metadata.${field}, '${start}', '${end}')`;
const [lower, upper] = [range('uid', first, middle), range('uid', middle, last)];
const by = (selector: string) => `shardSelector=${encodeURIComponent(selector)}`;

function isInLower(uid: string): boolean {
  const step = (hash: bigint, byte: number) => ((hash ^ BigInt(byte)) * 1099511628211n) % 2n ** 64n;
  return [...Buffer.from(uid)].reduce(step, 14695981039346656037n) < 2n ** 63n;
}

const namesOf = (items: { metadata: { name: string } }[]) => items.map(({ metadata }) => metadata.name);

/** Creates objects until each half has three, and returns the names of the halves. */
async function fill(path: string, type: object = {}) {
  const halves: [string[], string[]] = [[], []];
  for (let index = 100; halves.some((half) => half.length < 3); index++) {
    const { metadata } = await http.create(path, { ...type, metadata: { name: `o${index}` } });
    halves[isInLower(metadata.uid) ? 0 : 1].push(metadata.name);
  }
  return halves;
}

async function inNamespace(name: string): Promise<string> {
  await http.create('/api/v1/namespaces', { metadata: { name } });
  return `/api/v1/namespaces/${name}/configmaps`;
}

t.test('a list has the objects of its shard, and says which that is', async (t) => {
  const path = await inNamespace('lists');
  const [low, high] = await fill(path);
  const whole = (await http.get(path)).body;
  t.equal(whole.metadata.shardInfo, undefined);

  const loosely = lower.replaceAll("'", '"').replaceAll(' ', '');
  const { body } = await http.get(`${path}?${by(loosely)}`);
  t.same([namesOf(body.items), body.metadata.shardInfo], [low, { selector: lower }]);
  t.same((await http.get(`${path}?${by(`${upper} || ${lower}`)}`)).body.items, whole.items);

  const accept = 'application/json;as=PartialObjectMetadataList;g=meta.k8s.io;v=v1';
  const partial = (await http.get(`${path}?${by(upper)}`, { accept })).body;
  t.same([namesOf(partial.items), partial.metadata.shardInfo], [high, { selector: upper }]);
  const encoded = await http.get(`${path}?${by(upper)}`, { accept: 'application/vnd.kubernetes.protobuf' });
  t.ok(encoded.text.includes(upper), 'in protobuf too');

  const page = (await http.get(`${path}?limit=2&${by(lower)}`)).body;
  t.equal(page.metadata.remainingItemCount, undefined);
  // After a change, the next page comes from the store.
  await http.delete(`${path}/${low[2]}`);
  const rest = (await http.get(`${path}?continue=${page.metadata.continue}&${by(lower)}`)).body;
  t.same([namesOf([...page.items, ...rest.items]), rest.metadata.shardInfo], [low, { selector: lower }]);

  await http.delete(`${path}?${by(lower)}`);
  t.same(namesOf((await http.get(path)).body.items), high, 'deleting a collection keeps the other shard');
});

t.test('custom resources are sharded too, also in a version that is not stored', async (t) => {
  const schema = { openAPIV3Schema: { type: 'object' } };
  const versions = ['v1', 'v2'].map((name) => ({ name, served: true, storage: name === 'v1', schema }));
  const spec = { group: 'example.com', scope: 'Cluster', names: { plural: 'things', kind: 'Thing' }, versions };
  await http.create(crds, { metadata: { name: 'things.example.com' }, spec });
  await untilCrd(http, 'things.example.com');
  const [low] = await fill('/apis/example.com/v1/things', { apiVersion: 'example.com/v1', kind: 'Thing' });

  const { body } = await http.get(`/apis/example.com/v2/things?${by(lower)}`);
  t.same([namesOf(body.items), body.metadata.shardInfo], [low, { selector: lower }]);
});

t.test('a range of namespaces includes its start and not its end', async (t) => {
  await http.create(await inNamespace('a'), { metadata: { name: 'one' } });
  // The published FNV-1a hash of "a".
  const [hash, next] = ['0xaf63dc4c8601ec8c', '0xaf63dc4c8601ec8d'];
  const names = async (start: string, end: string) =>
    namesOf((await http.get(`/api/v1/configmaps?${by(range('namespace', start, end))}`)).body.items);
  t.same(await names(hash, next), ['one']);
  t.notOk((await names(first, hash)).includes('one'));
});

t.test('watches of two shards each get their own objects and changes', async (t) => {
  const path = await inNamespace('watches');
  const halves = await fill(path);
  const watches = [lower, upper].map((shard) => http.watch(`${path}?watch=true&${by(shard)}`));
  const take = async (side: number, count: number) => {
    const events: string[] = [];
    while (events.length < count) {
      const { type, object } = (await watches[side]!.next()).value;
      events.push(`${type} ${object.metadata.name}`);
    }
    return events;
  };
  for (const [side, names] of halves.entries())
    t.same(
      await take(side, names.length),
      names.map((name) => `ADDED ${name}`),
    );

  for (const [name] of halves) await http.merge(`${path}/${name}`, { data: { a: 'b' } });
  for (const [name] of halves) await http.delete(`${path}/${name}`);
  for (const [side, [name]] of halves.entries()) t.same(await take(side, 2), [`MODIFIED ${name}`, `DELETED ${name}`]);
  await Promise.all(watches.map((watch) => watch.return(undefined)));
});

t.test('a selector that is not understood is refused', async (t) => {
  const refusals = [
    [' ', 'empty shard selector'],
    ['shardRange(', 'CEL parse error'],
    ['true', 'expected shardRange() call'],
    [`${lower} && ${upper}`, 'unsupported function "_&&_"'],
    ['shardRange(object.metadata.uid)', 'exactly 3 arguments, got 1'],
    [range('name', first, last), 'unsupported field path "object.metadata.name"'],
    ['shardRange(object.metadata.uid, 0, 1)', 'hexStart must be a string literal'],
    [range('uid', '0x0', last), `did you mean "${first}"?`],
    [range('uid', first, '0x10000000000000001'), 'hexEnd must be'],
    [range('uid', middle, middle), 'must be less than end'],
    [`${lower} || ${range('namespace', middle, last)}`, 'must use the same field'],
  ] as const;
  for (const [selector, message] of refusals) {
    for (const watch of [false, true])
      t.match((await http.get(`/api/v1/pods?watch=${watch}&${by(selector)}`)).body, { code: 400, message }, selector);
  }
});

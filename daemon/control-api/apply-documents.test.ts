import t from 'tap';
import { readApplyDocuments } from './apply-documents.ts';

const tenant = { name: 'tenant', groups: [] };
const long = 'x'.repeat(20_000);
const yaml = (value: string) => `apiVersion: v1\nkind: ConfigMap\nmetadata: {name: a}\ndata: {key: ${value}}`;

t.test("balsactl's JSON of any size is passed on as it is", async (t) => {
  const json = `{"apiVersion":"v1","kind":"AllowList","metadata":{"name":"a"},"n":9007199254740993,"text":"${long}"}`;
  const documents = await readApplyDocuments(`${json}\n---\n${json}`, tenant);
  t.same(
    documents.map((document) => document.json),
    [json, json],
  );
});

t.test("a tenant's long YAML is read while the server goes on", async (t) => {
  t.match(await readApplyDocuments(yaml('short'), tenant), [{ kind: 'ConfigMap', name: 'a' }]);
  let hasGoneOn = false;
  setImmediate(() => (hasGoneOn = true));
  t.match(await readApplyDocuments(`${yaml(long)}\n---\n${yaml('b')}`, tenant), [{ json: long }, { json: '"b"' }]);
  t.ok(hasGoneOn);
  t.match(await readApplyDocuments(yaml(long), { name: 'root', groups: ['system:masters'] }), [{ name: 'a' }]);
});

t.test('a list is flattened, and a document without a kind is refused', async (t) => {
  const list = '{"apiVersion":"v1","kind":"PodList","items":[{"metadata":{"name":"a"}}]}';
  t.match(await readApplyDocuments(list, tenant), [{ kind: 'Pod', name: 'a' }]);
  await t.rejects(readApplyDocuments('{}', tenant), /apiVersion and kind must be set/);
});

import t from 'tap';
import { readApplyDocuments } from './apply-documents.ts';

const tenant = { name: 'tenant', groups: [] };
const long = 'x'.repeat(20_000);
const yaml = (value: string) => `apiVersion: v1\nkind: ConfigMap\nmetadata: {name: a}\ndata: {key: ${value}}`;

t.test("balsactl's JSON of any size is passed on as it is", async (t) => {
  const json = `{"apiVersion":"v1","kind":"AllowList","metadata":{"name":"a"},"n":9007199254740993,"text":"${long}"}`;
  const documents = readApplyDocuments(`${json}\n---\n${json}`, tenant);
  t.same(
    documents.map((document) => document.json()),
    [json, json],
  );
});

t.test('only an administrator can make the server parse long YAML', async (t) => {
  t.match(readApplyDocuments(yaml('short'), tenant), [{ kind: 'ConfigMap', name: 'a' }]);
  t.throws(() => readApplyDocuments(yaml(long), tenant), /send each object as JSON/);
  t.match(readApplyDocuments(yaml(long), { name: 'root', groups: ['system:masters'] }), [{ name: 'a' }]);
});

t.test('a list is flattened, and a document without a kind is refused', async (t) => {
  const list = '{"apiVersion":"v1","kind":"PodList","items":[{"metadata":{"name":"a"}}]}';
  t.match(readApplyDocuments(list, tenant), [{ kind: 'Pod', name: 'a' }]);
  t.throws(() => readApplyDocuments('{}', tenant), /apiVersion and kind must be set/);
});

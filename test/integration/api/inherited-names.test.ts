import t from 'tap';
import { serveApi } from '../../../daemon/api/testing/serve-api.ts';
import { sampleInCi } from '../../harness/short-form.ts';
import { comparable, differencesOf } from '../../rigs/differential/differences.ts';
import { samples } from '../../rigs/differential/samples.ts';
import { titleOf, Variants, withVariant } from '../../rigs/differential/variants.ts';

// In every field of every kind, as a text and as a key, a name that JavaScript's objects inherit counts as one that means nothing.

t.setTimeout(3_600_000);
const { http } = await serveApi(t);

const twins = [
  ['constructor', 'constructoq'],

  ['__proto__', '__protn__'],
] as const;
const shared = Reflect.ownKeys(Object.prototype);
const variants = new Variants((await http.get('/openapi/v2')).body.definitions);
await http.post('/api/v1/namespaces/default/serviceaccounts', { metadata: { name: 'default' } });

/** Sends a request with each name in the place of `NAME`. */
async function differences(method: string, path: string, type: string, text?: string, headers = {}): Promise<string[]> {
  const found = twins.map(async ([inherited, plain]) => {
    const answerTo = async (name: string) => {
      const url = `${path}${path.includes('?') ? '' : '?dryRun=All&fieldManager=test'}`;
      const request = { url, text, headers: { 'content-type': `application/${type}`, ...headers } };
      const named: typeof request = JSON.parse(JSON.stringify(request).replaceAll('NAME', name));
      const answer = await http.send(method, named.url, named.text, named.headers);
      return comparable(JSON.parse(JSON.stringify(answer).replaceAll(name, 'NAME').replaceAll(btoa(name), 'NAME')));
    };
    for (;;) {
      const [expected, answer] = [await answerTo(plain), await answerTo(inherited)];
      const lines = differencesOf(answer, expected).map((line) => `${inherited}: ${line}`);
      // The server itself writes the status of some kinds, and may have done so in between.
      if (lines.length === 0 || differencesOf(await answerTo(plain), expected).length === 0) return lines;
    }
  });
  return (await Promise.all(found)).flat();
}

for (const { title, handle, collection, object, enters } of samples()) {
  t.test(title, async (t) => {
    const named = variants.of(handle.definition, object, enters).flatMap((variant) => {
      const [path, value] = variant.at(-1)!;
      const text = JSON.stringify(value) ?? '';
      // As a whole CEL expression `__proto__` is refused as reserved, its twin as undeclared.
      if (!/^[[{]?"a"/.test(text) || /expression$/i.test(path.join())) return [];
      return [[...variant.slice(0, -1), [path, JSON.parse(text.replaceAll('"a"', '"NAME"'))] as const]];
    });
    const found: string[] = [];
    const tryAll = async (which: RegExp, method: string, path: string, type: string) => {
      const matching = named.filter((one) => which.test(titleOf(one)));
      for (const variant of sampleInCi(matching, 4)) {
        const lines = await differences(method, path, type, JSON.stringify(withVariant(object, variant)));
        found.push(...lines.map((line) => `${type} ${titleOf(variant)} ${line}`));
      }
    };
    await tryAll(/^(?!status)/, 'POST', collection, 'json');
    await http.post(collection, object);
    const path = `${collection}/${object.metadata?.name}`;
    await tryAll(/^status/, 'PATCH', `${path}/status`, 'merge-patch+json');
    for (const type of ['merge-patch+json', 'strategic-merge-patch+json', 'apply-patch+yaml']) {
      await tryAll(/^(?!status).*=\{/, 'PATCH', path, type);
      found.push(
        ...(await differences('PATCH', path, type, JSON.stringify({ ...object, NAME: { prototype: { a: 1 } } }))),
      );
    }
    await http.delete(path);
    t.same(found, []);
    t.same(Reflect.ownKeys(Object.prototype), shared);
  });
}

t.test('in paths, queries and headers', async (t) => {
  const account = '/api/v1/namespaces/default/serviceaccounts/default';
  const parameters = [
    'labelSelector=NAME',
    'fieldSelector=NAME=a',
    'resourceVersionMatch=NAME',
    'includeObject=NAME',
    'NAME=a',
  ];
  const paths = [
    ...[
      '',
      '/api',
      '/api/v1',
      '/apis',
      '/apis/apps',
      '/apis/apps/v1',
      '/openapi',
      '/openapi/v3',
      '/readyz',
      '/debug/pprof',
      '/debug/api_priority_and_fairness',
      account,
    ].map((path) => `${path}/NAME`),
    '/apis/NAME/v1/NAME',
    ...parameters.map((parameter) => `/api/v1/pods?${parameter}`),
  ];
  for (const path of paths) t.same(await differences('GET', path, 'json'), [], path);
  t.same(await differences('DELETE', `${account}?propagationPolicy=NAME`, 'json'), []);
  for (const body of ['{"kind":"NAME"}', '{"apiVersion":"NAME/NAME"}', '{"kind":{"NAME":1}}'])
    t.same(await differences('PUT', account, 'json', body), [], body);
  const review = '/apis/authentication.k8s.io/v1/selfsubjectreviews';
  for (const headers of [
    { accept: 'NAME' },
    { 'content-type': 'NAME' },
    { NAME: 'a' },
    { authorization: 'Bearer NAME' },
    { 'impersonate-user': 'NAME', 'impersonate-group': 'NAME', 'impersonate-extra-NAME': 'a' },
  ])
    t.same(await differences('POST', review, 'json', '{}', headers), [], Object.keys(headers).join());
});

import * as fc from 'fast-check';
import t from 'tap';
import { ruleAllows, uncovered } from './policy-rule.ts';
import { rule, urls } from './rules.ts';

const identity = { name: 'x', groups: [] };
const wants = (verb: string, group: string, resource: string, subresource = '', name = '') => ({
  identity,
  verb,
  resource: { group, version: 'v1', resource, subresource, namespace: 'n', name },
});

t.test('rules let through what they say', async (t) => {
  const pods = rule('', ['pods', 'pods/log'], ['get', 'list']);
  t.ok(ruleAllows(pods, wants('get', '', 'pods')));
  t.ok(ruleAllows(pods, wants('get', '', 'pods', 'log')));
  t.notOk(ruleAllows(pods, wants('get', '', 'pods', 'exec')));
  t.notOk(ruleAllows(pods, wants('delete', '', 'pods')));
  t.notOk(ruleAllows(pods, wants('get', 'apps', 'pods')));
  t.ok(ruleAllows(rule('*', ['*'], ['*']), wants('delete', 'apps', 'deployments', 'scale')));
  t.ok(ruleAllows(rule('*', ['*/scale'], ['get']), wants('get', 'apps', 'deployments', 'scale')));
  t.notOk(ruleAllows(rule('*', ['*/scale'], ['get']), wants('get', 'apps', 'deployments')));
  const named = rule('', ['configmaps'], ['get'], ['one']);
  t.ok(ruleAllows(named, wants('get', '', 'configmaps', '', 'one')));
  t.notOk(ruleAllows(named, wants('get', '', 'configmaps', '', 'two')));
  t.notOk(ruleAllows(named, wants('get', '', 'configmaps')));
  t.ok(ruleAllows(urls(['/api/*', '/healthz']), { identity, verb: 'get', path: '/api/v1' }));
  t.notOk(ruleAllows(urls(['/api/*']), { identity, verb: 'get', path: '/apis' }));
  t.notOk(ruleAllows(urls(['/metrics']), { identity, verb: 'post', path: '/metrics' }));
});

t.test('rules cover others, or say what is missing', async (t) => {
  const owned = [rule('', ['pods'], ['get', 'list']), rule('apps', ['*'], ['get'])];
  t.same(
    uncovered(owned, [rule('', ['pods'], ['list']), rule('apps', ['deployments', 'deployments/scale'], ['get'])]),
    [],
  );
  t.same(uncovered(owned, [rule('', ['pods'], ['get', 'delete'])]), [rule('', ['pods'], ['delete'])]);
  t.same(uncovered([rule('', ['secrets'], ['get'], ['a'])], [rule('', ['secrets'], ['get'])]), [
    rule('', ['secrets'], ['get']),
  ]);
  t.same(uncovered([rule('', ['secrets'], ['get'])], [rule('', ['secrets'], ['get'], ['a'])]), []);
  t.same(uncovered([rule('*', ['*'], ['*'])], [urls(['/metrics'])]), [urls(['/metrics'])]);
});

t.test('a subresource is covered only by its whole name', async (t) => {
  const isCovered = (owned: string, wanted: string) =>
    uncovered([rule('', [owned], ['get'])], [rule('', [wanted], ['get'])]).length === 0;
  t.ok(isCovered('*/a.example/b', 'userextras/a.example/b'));
  t.notOk(isCovered('userextras/a.example', 'userextras/a.example/b'));
  t.notOk(isCovered('*/a.example', 'userextras/a.example/b'));
  t.notOk(isCovered('pods', 'pods/'));
});

t.test('what a covered rule allows, an owned rule allows', async (t) => {
  const some = (...values: string[]) => fc.subarray(values, { minLength: 1 });
  const anyRule = fc.record({
    verbs: some('get', '*'),
    apiGroups: some('', '*'),
    resources: some('a', 'a/b', 'a/b/c', '*/b', '*'),
    resourceNames: fc.subarray(['', 'x']),
  });
  const requests = ['get', 'list'].flatMap((verb) =>
    ['', 'b', 'b/c'].flatMap((subresource) => ['', 'x', 'y'].map((name) => wants(verb, '', 'a', subresource, name))),
  );
  const property = fc.property(fc.array(anyRule, { maxLength: 3 }), anyRule, (owned, wanted) => {
    const completed = [...owned, ...uncovered(owned, [wanted])];
    return requests.every(
      (request) => !ruleAllows(wanted, request) || completed.some((each) => ruleAllows(each, request)),
    );
  });
  await t.resolves(fc.assert(property));
});

t.test('a small role of a billion permissions is refused, and a large ordinary one compared', async (t) => {
  const many = (count: number) => Array.from({ length: count }, (_, index) => `v${index}`);
  const product = { apiGroups: many(1000), resources: many(1000), verbs: many(1000) };
  t.throws(() => uncovered([], [product]), /too many combinations/);
  t.throws(() => uncovered([rule('*', ['*'], ['*'])], [product]), /too many combinations/);
  const operator = many(300).map((group) => rule(group, many(20), many(8)));
  t.same(uncovered(operator, operator), []);
});

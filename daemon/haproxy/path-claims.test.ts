import t from 'tap';
import { beforeUpgrade } from './host-record.ts';
import { parsePath } from './parsed-path.ts';
import { regexPath } from './regex.ts';
import { withoutTakeovers } from './settlement.ts';

const regex = (pattern: string) => regexPath(pattern, 'start', pattern.length, true);
/** A path that starts with `~` is an expression. */
const route = (namespace: string, path: string, { shares, ...fields } = {}) => ({
  namespace,
  annotations: shares && { 'balsa.io/share-hosts-with': shares },
  host: 'a.test',
  port: 80,
  path: path.startsWith('~') ? regex(path.slice(1)) : { type: 'prefix', value: path },
  conditions: [],
  action: { to: 200 },
  ...fields,
});
/** `routes`: from the oldest. */
const settle = (...routes) =>
  withoutTakeovers(
    routes.map(({ namespace, annotations, ...rest }, age) => {
      const creationTimestamp = new Date(age * 1000).toISOString();
      return {
        ...rest,
        owner: { kind: 'Ingress', metadata: { namespace, name: `n${age}`, creationTimestamp, annotations } },
      };
    }),
  );

const challenge = '/.well-known/acme-challenge/token';
const shares = { shares: 'b' };
const ofGateway = { admittedBy: 'gateway' };
const upgraded = { arrivedAt: beforeUpgrade };
const wildcard = { host: '*.test' };
const stream = { stream: 'passthrough' };
const withHeader = { conditions: [{ type: 'header', name: 'x', value: 'y' }] };

t.test('each row of the rule decides on the newest route', async (t) => {
  for (const [row, verdict, ...routes] of [
    [1, 'serve', route('a', '/'), route('a', '/x')],
    [1, 'serve', route('a', '/', ofGateway), route('b', '/x', ofGateway)],
    [2, 'serve', route('b', '/x'), route('a', '/'), route('b', '/x/y')],
    [2, 'serve', route('a', '/', shares), route('b', '/x'), route('a', '/', withHeader)],
    [3, 'serve', route('b', '/x'), route('a', '/'), route('b', challenge)],
    [4, 'refuse', route('a', '/x', shares), route('b', '/y', stream)],
    [4, 'refuse', route('a', '/x', { ...shares, ...stream }), route('b', '/y')],
    [5, 'serve', route('a', '/', upgraded), route('b', '~/.*/x', upgraded)],
    [6, 'refuse', route('a', '/x', { ...shares, ...wildcard }), route('b', '/y', { host: '+.test' })],
    [7, 'refuse', route('a', '/x', upgraded), route('b', '/x', upgraded)],
    [7, 'refuse', route('a', '/x', shares), route('b', '/x/')],
    [7, 'refuse', route('a', '/', shares), route('b', '~/.*/x')],
    [8, 'serve', route('a', '/', shares), route('b', '~/x/.*')],
    [8, 'serve', route('a', '/', { ...shares, ...wildcard }), route('b', '/')],
    [8, 'serve', route('a', '/', { host: '*' }), route('b', '/x', { host: '*' })],
    [8, 'serve', route('a', '/', { action: { to: 404 } }), route('b', '/x')],
    [9, 'refuse', route('a', '/', { action: { to: 404 }, isPlaceholder: true }), route('b', '/x')],
    [9, 'refuse', route('a', '/', shares), route('c', '/x')],
    [9, 'refuse', route('a', '/', shares), route('b', '/x'), route('a', '/x/y')],
    [9, 'refuse', route('a', '/x'), route('b', '/x/y')],
    [9, 'refuse', route('a', '~/(.*)'), route('b', challenge)],
    [9, 'refuse', route('a', '/', wildcard), route('b', '/x')],
    [10, 'refuse', route('a', '/x', wildcard), route('b', '/y', { action: { to: 200, clientAuth: {} } })],
    [11, 'narrow', route('a', '~/x.*'), route('b', '/x/y/z')],
    [11, 'narrow', route('a', '/x/y', wildcard), route('b', '/x')],
    [11, 'serve', route('a', '/x'), route('b', '/xy')],
  ]) {
    const newest = settle(...routes).routes.find(({ owner }) => owner.metadata.name === `n${routes.length - 1}`);
    const paths = routes.map(({ path }) => path.value ?? path.pattern);
    t.equal(newest ? (newest.except ? 'narrow' : 'serve') : 'refuse', verdict, `row ${row}: ${paths.join(' ')}`);
  }
});

t.test('an expression is judged by its syntax', async (t) => {
  const catchAlls = ['/.*', '/(.*)', '^/?(.*?)$', '/(/|$)(.*)', '(?i)/(?<rest>.*)'];
  const belowRoot = ['/a.*', '^/a+', '/(a|bc)/.*', '/a(b|/)', '/a[|]', '/a\\|', '/.well-known', '/\\.git'];
  const neither = ['/a?', '/a*?', '/a{0,1}', '/a|/.*', '/(a|)', '/(a|b)?', '/(a|.*)', '/?a', '/.*a', '/[.*]', '/\\w'];
  const all = [...catchAlls, ...belowRoot, ...neither];
  const having = (property: string) => all.filter((pattern) => parsePath(regex(pattern))[property]);
  t.same(having('isCatchAll'), catchAlls);
  t.same(having('isBelowRoot'), belowRoot);
});

t.test('a conflict of expressions is reported if they start alike, and quotes them as written', async (t) => {
  const messages = (path: string) =>
    settle(route('a', '~/my-app/.*'), route('b', path)).problems.map(({ message }) => message);
  t.match(messages('/my-app/x'), ['Ingress a/n0 already serves what /my-app/.* matches of /my-app/x of host a.test']);
  t.same(messages('~/my-blog/.*'), []);
});

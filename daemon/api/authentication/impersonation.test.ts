import t from 'tap';
import type { Identity } from '../../apimachinery/identity.ts';
import type { PolicyRule } from '../../apimachinery/types/rbac-v1.ts';
import { AuthorizerChain } from '../authorization/authorizer.ts';
import { ruleAllows } from '../authorization/policy-rule.ts';
import { rule } from '../authorization/rules.ts';
import { impersonate } from './impersonation.ts';

const authentication = 'authentication.k8s.io';
const listPods = { group: '', version: 'v1', resource: 'pods', subresource: '', namespace: 'a', name: '' };
const extra = { 'authentication.kubernetes.io/node-name': ['n1'] };
const agent: Identity = { name: 'system:serviceaccount:a:agent', groups: [], extra };
const account = 'system:serviceaccount:b:c';

/** The caller lists pods with these `Impersonate-*` headers. Returns whom it acts as, or the refusal. */
async function actAs(rules: PolicyRule[], wanted: Record<string, string>, identity = agent): Promise<string> {
  const sent = new Map(Object.entries(wanted).map(([name, value]) => [`impersonate-${name}`, value.split(',')]));
  const credentials = {
    socket: undefined,
    header: (name: string) => sent.get(name)?.[0],
    headers: (name: string) => sent.get(name) ?? [],
    headerNames: () => [...sent.keys()],
  };
  const authorizer = new AuthorizerChain(() => [
    { authorize: (attributes) => ({ allowed: rules.some((each) => ruleAllows(each, attributes)), reason: '' }) },
  ]);
  return impersonate({ identity, verb: 'list', resource: listPods }, credentials, authorizer).then(
    ({ identity: { name, groups }, constraint = 'impersonate' }) => `${constraint} ${name} ${groups}`,
    (error: Error) => `refused: ${error.message}`,
  );
}

t.test('each part of an identity takes a permission', async (t) => {
  const rules = [
    rule('', ['users', 'groups'], ['impersonate'], ['jane', 'team']),
    rule('', ['serviceaccounts'], ['impersonate']),
    rule(authentication, ['userextras/scope'], ['impersonate'], ['read']),
  ];
  const rows: [Record<string, string>, string][] = [
    [{ user: 'jane', group: 'team', 'extra-scope': 'read' }, 'impersonate jane team,system:authenticated'],
    [{ user: account }, `${account} system:serviceaccounts,system:serviceaccounts:b,system:authenticated`],
    [{ user: 'root' }, 'cannot impersonate resource "users"'],
    [{ user: `${account}:d` }, 'cannot impersonate resource "users"'],
    [{ user: 'jane', group: 'team,system:masters' }, 'groups "system:masters" is forbidden'],
    [{ user: 'jane', uid: '1' }, 'cannot impersonate resource "uids"'],
    [{ user: 'jane', 'extra-sc%6fpe': 'write', 'extra-scope': 'read' }, '"write" is forbidden'],
    [{ group: 'team' }, 'without impersonating a user'],
  ];
  for (const [wanted, outcome] of rows) t.match(await actAs(rules, wanted), outcome, JSON.stringify(wanted));
});

t.test('constrained impersonation takes a permission for the identity and one for the request', async (t) => {
  const who = (mode: string) => rule(authentication, ['*'], [`impersonate:${mode}`]);
  const what = (mode: string, verb = 'list') => rule('', ['pods'], [`impersonate-on:${mode}:${verb}`]);
  const both = (mode: string) => [who(mode), what(mode)];
  const [n1, n2] = [{ user: 'system:node:n1' }, { user: 'system:node:n2' }];
  const allowed: [string, Record<string, string>, string][] = [
    ['user-info', { user: 'jane', group: 'team', uid: '1', 'extra-a.example%2fb': 'c' }, 'team'],
    ['serviceaccount', { user: account }, 'system:serviceaccounts,system:serviceaccounts:b'],
    ['associated-node', n1, 'system:nodes'],
    ['arbitrary-node', n2, 'system:nodes'],
  ];
  for (const [mode, wanted, groups] of allowed) {
    t.equal(await actAs(both(mode), wanted), `impersonate:${mode} ${wanted['user']} ${groups},system:authenticated`);
    t.match(await actAs([who(mode), what(mode, 'get')], wanted), /^refused/, `${mode} for another verb`);
    t.match(await actAs([what(mode)], wanted), /^refused/, `${mode} without the identity`);
  }
  const refused: [string, Record<string, string>][] = [
    ['user-info', { user: 'jane', group: 'system:masters' }],
    ['user-info', { user: 'jane', group: '' }],
    ['user-info', { user: 'jane', 'extra-scope': 'read' }],
    ['user-info', { user: 'jane', 'extra-a.example%2fb': '' }],
    ['user-info', { user: account }],
    ['user-info', { ...n1, group: 'system:nodes' }],
    ['serviceaccount', { user: account, group: 'team' }],
    ['associated-node', n2],
    ['arbitrary-node', { ...n1, uid: '1' }],
    ['arbitrary-node', { user: 'system:node:' }],
  ];
  for (const [mode, wanted] of refused)
    t.match(await actAs(both(mode), wanted), /^refused/, `${mode} ${JSON.stringify(wanted)}`);
  t.match(
    await actAs(both('associated-node'), n1, { name: 'jane', groups: [], extra }),
    /^refused/,
    'no service account',
  );
});

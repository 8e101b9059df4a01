// Writes that take more than the permission to write their resource.

import t from 'tap';
import type { PolicyRule } from '../../apimachinery/types/rbac-v1.ts';
import { rule } from '../authorization/rules.ts';
import { serveApi } from '../testing/serve-api.ts';

const { http, connectAs } = await serveApi(t);

const rbac = 'rbac.authorization.k8s.io';
let users = 0;

/** Returns the headers of a new service account with these rules everywhere, and `local` rules in the namespace default. */
async function userWith(rules: PolicyRule[], local: PolicyRule[] = []): Promise<Record<string, string>> {
  const metadata = { name: `user-${++users}` };
  const subjects = [{ kind: 'ServiceAccount', namespace: 'default', ...metadata }];
  for (const [kind, prefix, granted] of [
    ['ClusterRole', 'cluster', rules],
    ['Role', 'namespaces/default/', local],
  ] as const) {
    await http.post(`/apis/${rbac}/v1/${prefix}roles`, { metadata, rules: granted });
    await http.post(`/apis/${rbac}/v1/${prefix}rolebindings`, { metadata, subjects, roleRef: { kind, ...metadata } });
  }
  return { 'impersonate-user': `system:serviceaccount:default:${metadata.name}` };
}

async function outcome(method: string, path: string, body: object, headers: Record<string, string>): Promise<string> {
  const answer = await http.send(method, `${path}?dryRun=All`, body, headers);
  return answer.code < 300 ? 'accepted' : answer.body.message;
}

const metadata = { name: 'new' };
const readSecrets = rule('', ['secrets'], ['get']);

t.test('roles and bindings grant only what their writer holds', async (t) => {
  const write = rule(rbac, ['*'], ['create']);
  const notHeld = 'permissions not currently held';
  const role = ['namespaces/default/roles', { rules: [readSecrets] }] as const;
  const clusterRole = ['clusterroles', { rules: [readSecrets] }] as const;
  const aggregate = ['clusterroles', { aggregationRule: { clusterRoleSelectors: [{}] } }] as const;
  const binding = [
    'namespaces/default/rolebindings',
    { roleRef: { kind: 'ClusterRole', name: 'cluster-admin' } },
  ] as const;
  const bind = (name: string) => rule(rbac, ['clusterroles'], ['bind'], [name]);
  const rows: [string, readonly [string, object], PolicyRule[], string][] = [
    ['a role that is held', role, [readSecrets], 'accepted'],
    ['a role that is not held', role, [], notHeld],
    ['a role that is held for one name', role, [{ ...readSecrets, resourceNames: ['a'] }], notHeld],
    ['escalate', role, [rule(rbac, ['roles'], ['escalate'])], 'accepted'],
    ['a cluster role that is held in a namespace', clusterRole, [readSecrets], notHeld],
    ['an aggregation rule', aggregate, [], 'must have cluster-admin privileges'],
    ['a binding', binding, [], notHeld],
    ['bind', binding, [bind('cluster-admin')], 'accepted'],
    ['bind for another role', binding, [bind('view')], notHeld],
  ];
  for (const [situation, [path, body], local, expected] of rows) {
    const user = await userWith([write], local);
    t.match(await outcome('POST', `/apis/${rbac}/v1/${path}`, { metadata, ...body }, user), expected, situation);
  }
});

t.test("a policy's parameters are chosen only by who may read them", async (t) => {
  const group = 'admissionregistration.k8s.io';
  const write = rule(group, ['*'], ['create', 'patch']);
  const [none, local, wide] = [
    await userWith([write]),
    await userWith([write], [rule('', ['*'], ['get'])]),
    await userWith([write, readSecrets]),
  ];
  const matchConstraints = {
    resourceRules: [{ apiGroups: ['a.example'], apiVersions: ['*'], resources: ['*'], operations: ['CREATE'] }],
  };
  const mutations = [{ patchType: 'JSONPatch', jsonPatch: { expression: "[JSONPatch{op: 'remove', path: '/a'}]" } }];
  for (const [sort, policySpec, bindingSpec] of [
    ['validating', { validations: [{ expression: 'true' }] }, { validationActions: ['Deny'] }],
    ['mutating', { mutations, reinvocationPolicy: 'Never' }, {}],
  ] as const) {
    const policies = `/apis/${group}/v1/${sort}admissionpolicies`;
    const policy = (name: string, kind?: string) => ({
      metadata: { name },
      spec: { ...policySpec, matchConstraints, paramKind: kind && { apiVersion: 'v1', kind } },
    });
    const all = 'must have "get" permission on all objects of the referenced paramKind';
    t.equal(await outcome('POST', policies, policy('p'), none), 'accepted');
    t.match(await outcome('POST', policies, policy('p', 'Secret'), local), all);
    t.equal(await outcome('POST', policies, policy('p', 'Secret'), wide), 'accepted');
    t.match(await outcome('POST', policies, policy('p', 'Unknown'), wide), all);
    await http.post(policies, policy('secret', 'Secret'));
    await http.post(policies, policy('node', 'Node'));
    const patch = (spec: object) =>
      outcome('PATCH', `${policies}/secret`, { spec }, { ...none, 'content-type': 'application/merge-patch+json' });
    t.equal(await patch({ failurePolicy: 'Ignore' }), 'accepted');
    t.match(await patch({ paramKind: { kind: 'ConfigMap' } }), all);

    const bind = (policyName: string, ref: object) => {
      const spec = { ...bindingSpec, policyName, paramRef: { ...ref, parameterNotFoundAction: 'Deny' } };
      return outcome('POST', `/apis/${group}/v1/${sort}admissionpolicybindings`, { metadata, spec }, local);
    };
    const own = { namespace: 'default', name: 'a' };
    t.equal(await bind('secret', own), 'accepted');
    t.match(await bind('secret', { ...own, namespace: 'kube-system' }), 'does not have "get" permission');
    t.match(await bind('secret', { name: 'a' }), 'does not have "get" permission');
    t.match(await bind('secret', { namespace: 'default', selector: {} }), 'does not have "list" permission');
    t.match(await bind('node', own), 'does not have "get" permission');
    t.match(await bind('later', own), 'create the policy later');
  }
});

t.test("a claim's allocation and its devices' status take their own permissions", async (t) => {
  const group = 'resource.k8s.io';
  const claims = `/apis/${group}/v1/namespaces/default/resourceclaims`;
  await http.post(claims, {
    metadata,
    spec: { devices: { requests: [{ name: 'r', exactly: { deviceClassName: 'c' } }] } },
  });
  const device = { driver: 'gpu.example', pool: 'p', device: 'd' };
  const nodeSelector = {
    nodeSelectorTerms: [{ matchFields: [{ key: 'metadata.name', operator: 'In', values: ['n1'] }] }],
  };
  const allocation = { nodeSelector, devices: { results: [{ request: 'r', ...device }] } };
  const change = async (status: object, rules: PolicyRule[], node = 'n1') =>
    outcome(
      'PATCH',
      `${claims}/new/status`,
      { status },
      {
        ...(await userWith([rule(group, ['resourceclaims/status'], ['patch']), ...rules])),
        'impersonate-extra-authentication.kubernetes.io%2fnode-name': node,
        'content-type': 'application/merge-patch+json',
      },
    );
  const binding = (verb: string) => [rule(group, ['resourceclaims/binding'], [verb])];
  t.match(await change({ allocation }, []), 'requires resource="resourceclaims/binding", verb="patch"');
  t.match(await change({ allocation }, binding('update')), 'resourceclaims/binding');
  t.equal(await change({ allocation }, binding('patch')), 'accepted');
  await http.merge(`${claims}/new/status`, { status: { allocation } });
  t.match(await change({ reservedFor: [{ resource: 'pods', name: 'p', uid: 'u' }] }, []), 'resourceclaims/binding');

  const driver = (scope: string, name = device.driver) => [
    rule(group, ['resourceclaims/driver'], [`${scope}-node:patch`], [name]),
  ];
  const report = { devices: [device] };
  t.equal(await change(report, driver('associated')), 'accepted');
  t.equal(await change(report, driver('arbitrary'), 'n2'), 'accepted');
  t.match(await change(report, driver('associated'), 'n2'), 'resourceclaims/driver');
  t.match(await change(report, driver('arbitrary', 'other.example')), 'resourceclaims/driver');
  await http.merge(`${claims}/new/status`, { status: report });
  t.match(await change({ devices: null }, []), 'resourceclaims/driver');
  t.equal(await change({ devices: null, allocation: null }, binding('patch')), 'accepted');
});

t.test('a constrained caller runs no command by a permission to get', async (t) => {
  const caller = connectAs(`system:serviceaccount:default:user-${users + 1}`);
  await userWith([
    rule('authentication.k8s.io', ['serviceaccounts'], ['impersonate:serviceaccount']),
    rule('', ['pods', 'pods/exec'], ['impersonate-on:serviceaccount:get']),
  ]);
  const owner = await userWith([rule('', ['*'], ['*'])]);
  t.equal((await caller.get('/api/v1/namespaces/default/pods/none', owner)).code, 404);
  t.match((await caller.get('/api/v1/namespaces/default/pods/none/exec', owner)).body.message, 'cannot impersonate');
});

t.test('a token is issued for the account that was meant, and lasts long only for the API', async (t) => {
  const base = '/api/v1/namespaces/default';
  await http.post(`${base}/serviceaccounts`, { metadata: { name: 'default' } });
  await http.post(`${base}/pods`, { metadata, spec: { containers: [{ name: 'c', image: 'i' }] } });
  const boundObjectRef = { apiVersion: 'v1', kind: 'Pod', name: 'new' };
  const ask = async (spec: object, metadata = {}) =>
    (await http.post(`${base}/serviceaccounts/default/token`, { metadata, spec })).body;
  t.match((await ask({}, { uid: 'earlier' })).message, 'does not match the UID of the service account');
  for (const other of [{ apiVersion: 'a.example/v1' }, { kind: 'constructor' }]) {
    t.match(
      (await ask({ boundObjectRef: { ...boundObjectRef, ...other } })).message,
      'cannot bind token to object of type',
    );
  }
  const seconds = async (audiences: string[]) => {
    const { status } = await ask({ boundObjectRef, audiences, expirationSeconds: 3607 });
    const { exp, iat } = JSON.parse(Buffer.from(status.token.split('.')[1], 'base64url').toString());
    return exp - iat;
  };
  const { audiences } = (await ask({})).spec;
  t.equal(await seconds(audiences), 365 * 24 * 3600);
  t.equal(await seconds([...audiences, 'vault']), 3607);
});

import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import t, { type Test } from 'tap';
import { namespaces } from '../../apimachinery/types/resources.ts';
import { metrics } from '../../lib/metrics/metrics.ts';
import { temporaryDirectory } from '../../lib/testing/temporary-directory.ts';
import { parseRequest } from '../filters/request-info.ts';
import { encodeObject, protobufType } from '../protobuf/envelope.ts';
import { serveApi } from '../testing/serve-api.ts';
import { coreRules, enforcePolicy } from '../testing/set-up.ts';
import { decide, parseAuditPolicy } from './policy.ts';

const policyText = `
apiVersion: audit.k8s.io/v1
kind: Policy
omitStages: [RequestReceived]
rules:
  - { level: None, users: ['system:kube-proxy'] }
  - { level: None, nonResourceURLs: ['/healthz*', /version] }
  - level: RequestResponse
    omitManagedFields: true
    verbs: [create]
    resources: [{ group: '', resources: [configmaps] }]
  - level: Request
    resources: [{ group: apps, resources: ['deployments/*'], resourceNames: [web] }]
  - { level: Metadata, resources: [{ group: '*', resources: ['*/status'] }] }
  - { level: Metadata, namespaces: [default] }
`;

/** `finish` stops the server, and returns the text of its audit log. */
async function serveAudited(t: Test, policy = policyText) {
  const directory = temporaryDirectory(t);
  const audit = { policyFile: join(directory, 'policy.yaml'), logPath: join(directory, 'audit.log') };
  writeFileSync(audit.policyFile, policy);
  const served = await serveApi(t, { settings: { audit } });
  return { ...served, finish: () => served.stop().then(() => readFileSync(audit.logPath, 'utf8')) };
}

const policyOf = (rule: string) =>
  `apiVersion: audit.k8s.io/v1\nkind: Policy\nomitStages: [RequestReceived]\nrules: [${rule}]`;

function eventsIn(log: string) {
  const lines = log.trim().split('\n');
  return lines.map((line) => JSON.parse(line));
}

t.test('the first rule that matches decides', async (t) => {
  const policy = parseAuditPolicy(policyText, 'policy.yaml', t.fail);
  const level = (method: string, url: string, name = 'dev') =>
    decide(policy, { name, groups: [] }, parseRequest(method, url)!).level;
  const maps = '/api/v1/namespaces/default/configmaps';
  t.equal(level('POST', maps), 'RequestResponse');
  t.equal(level('POST', maps, 'system:kube-proxy'), 'None');
  t.equal(level('GET', maps), 'Metadata');
  t.equal(level('GET', '/api/v1/namespaces/other/pods'), 'None');
  t.equal(level('GET', '/healthz/ping'), 'None');
  const web = '/apis/apps/v1/namespaces/other/deployments/web';
  t.equal(level('PUT', `${web}/scale`), 'Request');
  t.equal(level('PUT', web), 'Request', 'as in Kubernetes, a pattern of subresources is the resource too');
  t.equal(level('PUT', '/apis/example.com/v1/boxes/a/status'), 'Metadata', 'of any group');
  t.throws(
    () => parseAuditPolicy('apiVersion: audit.k8s.io/v1\nkind: Policy\nrules: [{level: Some}]', 'policy.yaml', t.fail),
    {
      message:
        'policy.yaml:3: rules[0].level: Unsupported value: "Some": supported values: "None", "Metadata", "Request", "RequestResponse"',
    },
  );
  const warnings: string[] = [];
  const withRule = (rule: string) =>
    parseAuditPolicy(`apiVersion: audit.k8s.io/v1\nkind: Policy\nrules: [${rule}]`, 'p', (one) => warnings.push(one));
  t.throws(() => withRule('{level: None, users: anna}'), {
    message: 'p:3: rules[0].users: expected list, found string',
  });
  t.strictSame(withRule('{level: None, omitManagedFields: no, verbs: }').rules, [
    { level: 'None', omitManagedFields: false },
  ]);
  withRule('{level: None, user: [anna]}');
  t.same(warnings, ['p:3: unknown field "rules[0].user" is ignored']);
});

t.test('events are lines of JSON', async (t) => {
  const { http, finish } = await serveAudited(t);
  const maps = '/api/v1/namespaces/default/configmaps';
  const made = await http.post(maps, { metadata: { name: 'm' }, data: { a: 'b' } }, { 'user-agent': 'test' });
  const missing = await http.get(`${maps}/none`);
  const events = eventsIn(await finish());
  t.equal(events.length, 2);
  t.match(events[0], {
    kind: 'Event',
    apiVersion: 'audit.k8s.io/v1',
    level: 'RequestResponse',
    auditID: made.headers['audit-id'],
    stage: 'ResponseComplete',
    requestURI: maps,
    verb: 'create',
    user: { username: 'admin', groups: ['system:masters', 'system:authenticated'] },
    sourceIPs: ['127.0.0.1'],
    userAgent: 'test',
    objectRef: { resource: 'configmaps', namespace: 'default', apiVersion: 'v1' },
    responseStatus: { code: 201 },
    requestObject: { data: { a: 'b' } },
    responseObject: { kind: 'ConfigMap', metadata: { name: 'm', managedFields: undefined } },
  });
  t.match(events[1], { level: 'Metadata', auditID: missing.headers['audit-id'], responseStatus: { code: 404 } });
  t.notMatch(events[1], { responseObject: {} });
  t.match(await metrics.getSingleMetricAsString('apiserver_audit_event_total'), /^apiserver_audit_event_total 2$/m);
});

t.test('what admission notes about a request is in its record', async (t) => {
  const { http, finish } = await serveAudited(
    t,
    policyOf('{level: Metadata, resources: [{group: "", resources: [pods]}]}'),
  );
  const labels = { 'pod-security.kubernetes.io/audit': 'baseline' };
  await http.post('/api/v1/namespaces', { metadata: { name: 'watched', labels } });
  await http.post('/api/v1/namespaces/watched/serviceaccounts', { metadata: { name: 'default' } });
  const validations = [{ expression: 'object.metadata.name.size() > 5', message: 'too short' }];
  const auditAnnotations = [{ key: 'name', valueExpression: '"it is " + object.metadata.name' }];
  await enforcePolicy(http, 'names', coreRules(['pods']), { validations, auditAnnotations }, 'Audit');
  const made = await http.post('/api/v1/namespaces/watched/pods', {
    metadata: { name: 'web' },
    spec: { hostNetwork: true, containers: [{ name: 'web', image: 'web:1' }] },
  });
  t.equal(made.code, 201, made.text);
  const { annotations } = JSON.parse(await finish());
  const failure = annotations['validation.policy.admission.k8s.io/validation_failure'];
  t.match(JSON.parse(failure), [
    { message: 'too short', policy: 'names', binding: 'names', expressionIndex: 0, validationActions: ['Audit'] },
  ]);
  t.match(annotations, {
    'names/name': 'it is web',
    'pod-security.kubernetes.io/enforce-policy': 'privileged:latest',
    'pod-security.kubernetes.io/audit-violations':
      'would violate PodSecurity "baseline:latest": host namespaces (hostNetwork=true)',
  });
});

t.test('a watch is recorded when it begins and when it ends', async (t) => {
  const { server, http, finish } = await serveAudited(t, policyOf('{level: Metadata, verbs: [watch]}'));
  for await (const event of http.watch('/api/v1/namespaces?watch=1')) {
    t.equal(event.type, 'ADDED');
    break;
  }
  t.comment('and so is that of a part of the daemon');
  const own = server.api.clientFor({ name: 'system:kube-scheduler', groups: ['system:authenticated'] });
  for await (const event of own.watch(namespaces)) {
    t.equal(event.type, 'ADDED');
    break;
  }
  const log = await finish();
  const stages = eventsIn(log).map(({ stage }) => stage);
  t.same(stages.sort(), ['ResponseComplete', 'ResponseComplete', 'ResponseStarted', 'ResponseStarted']);
  t.match(log, '"user":{"username":"system:kube-scheduler"');
});

t.test('refusals are recorded with their reasons, and bodies in whatever form they come', async (t) => {
  const { http: admin, connect, finish } = await serveAudited(t);
  const stranger = connect(null);
  const maps = '/api/v1/namespaces/default/configmaps';
  await stranger.get(maps, { authorization: 'Bearer guess' });
  await stranger.get(maps, { 'impersonate-user': 'admin' });
  await admin.get(maps, { 'impersonate-user': 'ann' });
  await admin.post(maps, 'metadata: {name: in-yaml}', { 'content-type': 'application/yaml' });
  const object = { apiVersion: 'v1', kind: 'ConfigMap', metadata: { name: 'in-protobuf' } };
  await admin.post(maps, encodeObject(object).toString(), { 'content-type': protobufType, accept: protobufType });
  for (const odd of ['null', '1.0', '{"metadata":7,"a":1.0}']) await admin.post(maps, odd);
  const events = eventsIn(await finish());
  const decision = 'authorization.k8s.io/decision';
  t.match(events, [
    { stage: 'ResponseStarted', user: { username: undefined }, responseStatus: { code: 401, reason: 'Unauthorized' } },
    { user: { username: 'system:anonymous' }, impersonatedUser: undefined, responseStatus: { message: /impersonate/ } },
    { impersonatedUser: { username: 'ann' }, annotations: { [decision]: 'forbid' } },
    {
      objectRef: { name: 'in-yaml' },
      requestObject: { metadata: { name: 'in-yaml' } },
      annotations: { [decision]: 'allow' },
    },
    { requestObject: object, responseObject: object },
    { requestObject: { kind: 'ConfigMap' } },
    { requestObject: undefined },
    { requestObject: undefined },
  ]);
});

t.test('a refusal that quotes a Secret does not bring it into the log', async (t) => {
  const { http, finish } = await serveAudited(t);
  const secrets = '/api/v1/namespaces/default/secrets';
  const password = btoa('a password');
  await http.post(secrets, { metadata: { name: 's' }, data: { password } });
  t.match((await http.merge(`${secrets}/s`, { data: { other: '!' } })).text, password);
  const log = await finish();
  t.match(log, '"reason":"Invalid"');
  t.notMatch(log, password, 'not in the log');
});

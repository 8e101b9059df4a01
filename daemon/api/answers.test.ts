import { connect } from 'node:http2';
import { text } from 'node:stream/consumers';
import t from 'tap';
import { serveApi } from './testing/serve-api.ts';

const { server, http } = await serveApi(t);
const inDefault = '/api/v1/namespaces/default';
await http.post(`${inDefault}/serviceaccounts`, { metadata: { name: 'default' } });
const containers = [{ name: 'a', image: 'a' }];

t.test('a deletion, a binding and an eviction say their resource version', async (t) => {
  const current = async (path: string) => (await http.get(`${inDefault}/${path}`)).body.metadata.resourceVersion;
  const { metadata } = await http.create(`${inDefault}/configmaps`, { metadata: { name: 'a' } });
  const deleted = (await http.delete(`${inDefault}/configmaps/a`)).body;
  for await (const { object } of http.watch(
    `${inDefault}/configmaps?watch=true&resourceVersion=${metadata.resourceVersion}`,
  )) {
    t.equal(deleted.metadata.resourceVersion, object.metadata.resourceVersion);
    break;
  }

  await http.create(`${inDefault}/pods`, { metadata: { name: 'a' }, spec: { containers } });
  const bound = await http.create(`${inDefault}/pods/a/binding`, { metadata: { name: 'a' }, target: { name: 'n' } });
  t.equal(bound.metadata.resourceVersion, await current('pods/a'));
  const evicted = await http.create(`${inDefault}/pods/a/eviction`, { metadata: { name: 'a' } });
  t.equal(evicted.metadata.resourceVersion, await current('pods/a'));
});

t.test('a budget with too many unconfirmed evictions is named as the cause of the 403', async (t) => {
  const budgets = '/apis/policy/v1/namespaces/default/poddisruptionbudgets';
  await http.create(budgets, { metadata: { name: 'b' }, spec: { selector: {}, minAvailable: 1 } });
  const disruptedPods = Object.fromEntries(Array.from({ length: 2001 }, (_, n) => [`p${n}`, '2027-01-01T00:00:00Z']));
  await http.merge(`${budgets}/b/status`, { status: { observedGeneration: 1, disruptedPods } });
  await http.create(`${inDefault}/pods`, { metadata: { name: 'b' }, spec: { containers } });
  await http.merge(`${inDefault}/pods/b/status`, { status: { phase: 'Running' } });

  t.match((await http.post(`${inDefault}/pods/b/eviction`, { metadata: { name: 'b' } })).body, {
    code: 403,
    details: { causes: [{ reason: 'DisruptionBudget', message: 'too many pending evictions' }] },
  });
});

t.test('a get with a malformed resource version is the fault of the client', async (t) => {
  t.match((await http.get(`${inDefault}?resourceVersion=x`)).body, {
    code: 422,
    message: /^namespaces "default" is invalid: resourceVersion: Invalid value: "x"/,
  });
});

t.test('a token gets no attestations, and a review no conditions', async (t) => {
  const spec = { attestations: { admissionReviewAPIGroups: ['apps'] } };
  t.match((await http.post(`${inDefault}/serviceaccounts/default/token`, { spec })).body, {
    code: 422,
    message: 'attestations may only be specified with a webhook bound object reference',
  });

  const asked = { nonResourceAttributes: { path: '/', verb: 'get' } };
  const review = await http.create('/apis/authorization.k8s.io/v1/selfsubjectaccessreviews', {
    spec: { ...asked, authorizationOptions: { handledDecisionTypes: ['Allow'] } },
  });
  t.same([review.spec, review.status.allowed], [asked, true]);
});

t.test('an impersonated user with hundreds of groups keeps all of them', async (t) => {
  const groups = Array.from({ length: 800 }, (_, index) => `group-${index}`);
  const headers = { 'impersonate-group': groups, 'impersonate-user': 'u' };
  const path = '/apis/authentication.k8s.io/v1/selfsubjectreviews';
  const wanted = [...groups, 'system:authenticated'];
  t.same((await http.send('POST', path, {}, headers)).body.status.userInfo.groups, wanted);

  // Over HTTP/2, undici would join the groups into one value.
  const session = connect(server.api.url, { ca: server.ca, ...server.admin });
  t.teardown(() => session.destroy());
  const stream = session.request({ ':method': 'POST', ':path': path, 'content-type': 'application/json', ...headers });
  t.same(JSON.parse(await text(stream.end('{}'))).status.userInfo.groups, wanted);
});

const webhooks = '/apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations';

t.test('a webhook for reviews is not called, and its author is told', async (t) => {
  const rule = { operations: ['*'], apiGroups: ['authentication.k8s.io'], apiVersions: ['*'] };
  const webhook = {
    name: 'a.example.com',
    // The service does not exist, so a call would fail the request.
    clientConfig: { service: { namespace: 'default', name: 'missing' } },
    sideEffects: 'None',
    admissionReviewVersions: ['v1'],
    rules: [
      { ...rule, resources: ['*'] },
      { ...rule, resources: ['tokenreviews', 'others'] },
    ],
  };
  const { headers } = await http.post(webhooks, { metadata: { name: 'reviews' }, webhooks: [webhook] });
  t.equal(
    headers['warning'],
    '299 - "webhooks[0].rules[1]: tokenreviews.authentication.k8s.io is excluded from admission webhooks; this rule will have no effect"',
  );
  t.equal((await http.post('/apis/authentication.k8s.io/v1/tokenreviews', { spec: { token: 'x' } })).code, 201);
});

t.test('the names of static admission configurations are reserved', async (t) => {
  t.match((await http.post(webhooks, { metadata: { name: 'a.static.k8s.io' } })).body, {
    code: 422,
    message: /metadata\.name: .* are reserved for static manifest-based configurations/,
  });
});

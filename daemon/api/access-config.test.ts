import { generateKeyPairSync } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { json } from 'node:stream/consumers';
import { exportJWK, SignJWT } from 'jose';
import t from 'tap';
import { writeKubeconfig } from '../client/kubeconfig.ts';
import { parseAuthenticationConfig } from './authentication/authentication-config.ts';
import { parseAuthorizationConfig } from './authorization/authorization-config.ts';
import { serveHttps } from './testing/backends.ts';
import { serveApi } from './testing/serve-api.ts';
import { bindRole } from './testing/set-up.ts';

const directory = t.testdir();
const { privateKey, publicKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
const reviews = [];
let isWebhookDown = false;

/** Two OIDC issuers and an authorization webhook. */
const { url: base, ca } = await serveHttps(t, async (request, response) => {
  const answers = {
    '/staff/.well-known/openid-configuration': () => ({ issuer: `${base}/staff`, jwks_uri: `${base}/keys` }),
    '/discovery': () => ({ issuer: 'https://ci.example', jwks_uri: `${base}/keys` }),
    '/keys': async () => ({ keys: [await exportJWK(publicKey)] }),
    async '/review'() {
      const review = await json(request);
      reviews.push(review);
      if (isWebhookDown) response.statusCode = 400;
      const { name } = review.spec.resourceAttributes;
      return { ...review, status: { allowed: name === 'allowed', denied: name === 'denied' } };
    },
  };
  response.end(JSON.stringify(await answers[request.url]()));
});

const documentOf = (kind, fields) => JSON.stringify({ apiVersion: 'apiserver.config.k8s.io/v1', kind, ...fields });
function write(name, text) {
  writeFileSync(join(directory, name), text);
  return join(directory, name);
}

const staff = {
  issuer: { url: `${base}/staff`, certificateAuthority: ca, audiences: ['cluster'] },
  claimValidationRules: [{ claim: 'hd', requiredValue: 'example.com' }],
  claimMappings: { username: { claim: 'email', prefix: '' }, groups: { claim: 'groups', prefix: 'staff:' } },
};
const ci = {
  issuer: {
    url: 'https://ci.example',
    discoveryURL: `${base}/discovery`,
    certificateAuthority: ca,
    audiences: ['a', 'b'],
    audienceMatchPolicy: 'MatchAny',
  },
  claimValidationRules: [{ expression: 'claims.attempt < 3', message: 'too many attempts' }],
  claimMappings: {
    username: { expression: 'claims.repository' },
    groups: { expression: 'claims.roles.split(",")' },
    uid: { claim: 'sub' },
    extra: [
      { key: 'example.com/ref', valueExpression: 'claims.ref' },
      { key: 'example.com/none', valueExpression: 'claims.?none.orValue("")' },
    ],
  },
  userValidationRules: [{ expression: '!user.username.startsWith("system:")', message: 'a reserved name' }],
};
const webhook = {
  timeout: '30s',
  cacheAuthorizedRequests: false,
  cacheUnauthorizedRequests: false,
  subjectAccessReviewVersion: 'v1beta1',
  matchConditionSubjectAccessReviewVersion: 'v1',
  failurePolicy: 'Deny',
  connectionInfo: {
    type: 'KubeConfigFile',
    kubeConfigFile: write('webhook', writeKubeconfig('hook', 'api', { server: `${base}/review`, ca })),
  },
  matchConditions: [
    { expression: 'has(request.resourceAttributes)' },
    { expression: 'request.resourceAttributes.group == "" && request.resourceAttributes.resource == "configmaps"' },
  ],
};
const builtIn = [
  { type: 'Node', name: 'node' },
  { type: 'RBAC', name: 'rbac' },
];
const withWebhook = (fields) => [{ type: 'Webhook', name: 'guard', webhook: { ...webhook, ...fields } }, ...builtIn];
const writeAuthentication = (fields) => write('authn', documentOf('AuthenticationConfiguration', fields));
const writeAuthorization = (authorizers) => write('authz', documentOf('AuthorizationConfiguration', { authorizers }));

const intervals = t.capture(globalThis, 'setInterval', setInterval);
const {
  http: admin,
  connect,
  connectAs,
} = await serveApi(t, {
  logLevel: 'silent',
  settings: {
    access: {
      authenticationConfig: writeAuthentication({
        jwt: [staff, ci],
        anonymous: { enabled: true, conditions: [{ path: '/livez' }] },
      }),
      authorizationConfig: writeAuthorization(withWebhook({})),
    },
  },
});
const polls = intervals().filter(({ args }) => args[1] === 60_000);
const nobody = connect(null);
const jane = connectAs('jane', ['dev']);

/** The user of a token with these claims, or why there is none. */
async function userOf(claims) {
  const token = await new SignJWT(claims).setProtectedHeader({ alg: 'ES256' }).setExpirationTime('1h').sign(privateKey);
  const { status } = (await admin.post('/apis/authentication.k8s.io/v1/tokenreviews', { spec: { token } })).body;
  return status.authenticated ? status.user : status.error;
}
const employee = { iss: `${base}/staff`, aud: 'cluster', hd: 'example.com', email: 'j@example.com', groups: ['dev'] };
const job = { iss: 'https://ci.example', aud: 'b', sub: '7', attempt: 1, repository: 'app', roles: 'x,y', ref: 'main' };

t.test('several issuers, with claims or CEL', async (t) => {
  t.same(await userOf(employee), { username: 'j@example.com', groups: ['staff:dev', 'system:authenticated'] });
  t.same(await userOf(job), {
    username: 'app',
    uid: '7',
    groups: ['x', 'y', 'system:authenticated'],
    extra: { 'example.com/ref': ['main'] },
  });
  t.match(await userOf({ ...employee, hd: 'elsewhere' }), /claim hd is not "example.com"/);
  t.match(await userOf({ ...employee, email_verified: false }), /email not verified/);
  t.match(await userOf({ ...job, aud: 'cluster' }), /expected audience "a" or "b"/);
  t.match(await userOf({ ...job, attempt: 3 }), /too many attempts/);
  t.match(await userOf({ ...job, attempt: undefined }), /no such key/);
  t.match(await userOf({ ...job, repository: 'system:admin' }), /a reserved name/);
  t.match(await userOf({ ...job, repository: 7 }), /username: absent, empty or not a string/);
});

t.test('anonymous requests reach the listed paths only', async (t) => {
  t.same([(await nobody.get('/livez')).code, (await nobody.get('/version')).code], [200, 401]);
});

const configMap = async (name) => (await jane.get(`/api/v1/namespaces/default/configmaps/${name}`)).code;

t.test('a webhook before RBAC, with match conditions and without a cache', async (t) => {
  await admin.get(await bindRole(admin, 'cluster-admin', 'jane'));
  t.same([await configMap('allowed'), await configMap('denied'), await configMap('other')], [404, 403, 404]);
  t.match(reviews[0], {
    apiVersion: 'authorization.k8s.io/v1beta1',
    spec: { user: 'jane', group: ['dev', 'system:authenticated'] },
  });
  isWebhookDown = true;
  t.equal(await configMap('allowed'), 500, 'failurePolicy: Deny');
  t.equal((await jane.get('/api/v1/pods')).code, 200, 'not matched');
  t.equal((await jane.get('/version')).code, 200, 'not matched, although the second condition fails');
  t.equal(reviews.length, 4);
});

t.test('changed files are loaded, and invalid ones are not', async (t) => {
  const poll = () => polls.map(({ args }) => args[0]());
  writeAuthentication({ jwt: [{ ...ci, isuer: {} }] });
  writeAuthorization([]);
  poll();
  t.match(await userOf(employee), { username: 'j@example.com' });
  t.equal(await configMap('allowed'), 500);
  writeAuthentication({ jwt: [ci] });
  writeAuthorization(withWebhook({ failurePolicy: 'NoOpinion' }));
  poll();
  t.equal(await userOf(employee), 'invalid bearer token');
  t.equal((await nobody.get('/version')).code, 200);
  t.equal(await configMap('allowed'), 404);
});

t.test('errors name the file and the field', async (t) => {
  const mapping = (claimMappings) => ({ jwt: [{ ...staff, claimMappings }] });
  const issuer = (fields) => ({ jwt: [{ ...staff, issuer: { ...staff.issuer, ...fields } }] });
  const extra = (key) => mapping({ ...staff.claimMappings, extra: [{ key, valueExpression: '"x"' }] });
  const context = { serviceAccountIssuer: 'https://own', anonymousAuth: false };
  for (const [fields, message] of [
    [{ jwt: [staff, staff] }, /jwt\[\].issuer.url: .* occurs twice/],
    [issuer({ url: 'http://plain' }), /issuer.url: .* is not an https/],
    [issuer({ url: 'https://own' }), /service account tokens/],
    [issuer({ audiences: ['a', 'b'] }), /audienceMatchPolicy: "" is not one of MatchAny/],
    [issuer({ certificateAuthority: '/ca.pem' }), /certificateAuthority: is not a certificate/],
    [issuer({ egressSelectorType: 'cluster' }), /egressSelectorType: unknown field/],
    [mapping({}), /username: needs either claim or expression/],
    [mapping({ username: { claim: 'sub' } }), /username.prefix: is required/],
    [mapping({ username: { expression: '1' } }), /must return string, not int/],
    [mapping({ username: { expression: 'claim.sub' } }), /does not compile/],
    [mapping({ username: { expression: 'claims.email' } }), /must check claims.email_verified/],
    [extra('authentication.kubernetes.io/node-name'), /reserved for Kubernetes/],
    [{ anonymous: { enabled: true } }, /^f:1: anonymous.enabled: contradicts --anonymous-auth/],
  ])
    t.throws(() => parseAuthenticationConfig(documentOf('AuthenticationConfiguration', fields), 'f', context), message);
  for (const [authorizers, message] of [
    [builtIn.slice(1), /^f:1: authorizers: must include Node and RBAC/],
    [[...builtIn, { type: 'ABAC', name: 'a' }], /authorizers\[2\].type: "ABAC" is not one of/],
    [withWebhook({ timeout: '1m' }), /timeout: must be above 0s and at most 30s/],
    [withWebhook({ failurePolicy: undefined }), /failurePolicy: "" is not one of/],
    [withWebhook({ matchConditions: [{ expression: 'request.usr == ""' }] }), /matchConditions\[0\].* not compile/],
    [withWebhook({ connectionInfo: { type: 'KubeConfigFile', kubeConfigFile: '/none' } }), /kubeConfigFile: ENOENT/],
  ])
    t.throws(() => parseAuthorizationConfig(documentOf('AuthorizationConfiguration', { authorizers }), 'f'), message);
});

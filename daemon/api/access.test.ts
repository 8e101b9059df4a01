import { generateKeyPairSync } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { json } from 'node:stream/consumers';
import { exportJWK, SignJWT } from 'jose';
import t from 'tap';
import type { TokenReview } from '../apimachinery/types/authentication-v1.ts';
import type { SubjectAccessReview } from '../apimachinery/types/authorization-v1.ts';
import { temporaryDirectory } from '../lib/testing/temporary-directory.ts';
import { serveHttps } from './testing/backends.ts';
import { serveApi } from './testing/serve-api.ts';
import { grantRole } from './testing/set-up.ts';

const directory = temporaryDirectory(t);
const { privateKey, publicKey } = generateKeyPairSync('rsa', { modulusLength: 2048 });
const asked: (TokenReview | SubjectAccessReview)[] = [];

function answerReview(review: TokenReview | SubjectAccessReview): object {
  if (review.kind === 'TokenReview') {
    const { token } = (review as TokenReview).spec;
    const user = { username: 'from-webhook', uid: '7', groups: ['hooked'], extra: { team: ['a'] } };
    return {
      ...review,
      status: token === 'known-elsewhere' ? { authenticated: true, user } : { authenticated: false },
    };
  }
  const { user, resourceAttributes } = (review as SubjectAccessReview).spec;
  const isDenied = resourceAttributes?.resource === 'secrets';
  return {
    ...review,
    status: { allowed: user === 'from-webhook' && !isDenied, denied: isDenied, reason: isDenied ? 'no secrets' : '' },
  };
}

/** One server stands for an OpenID Connect issuer, a token webhook and an authorization webhook. */
const { url: issuerUrl, ca } = await serveHttps(t, async (request, response) => {
  response.setHeader('content-type', 'application/json');
  if (request.url === '/.well-known/openid-configuration') {
    response.end(JSON.stringify({ issuer: issuerUrl, jwks_uri: `${issuerUrl}/keys` }));
  } else if (request.url === '/keys') {
    response.end(JSON.stringify({ keys: [{ ...(await exportJWK(publicKey)), kid: 'k', alg: 'RS256', use: 'sig' }] }));
  } else {
    const review = (await json(request)) as TokenReview;
    asked.push(review);
    response.end(JSON.stringify(answerReview(review)));
  }
});
const webhook = { server: issuerUrl, ca };

const tokenFile = join(directory, 'tokens.csv');
writeFileSync(tokenFile, 'static-secret,robot,42,"system:masters,others"\n');
const {
  server,
  http: admin,
  connect,
} = await serveApi(t, {
  settings: {
    access: {
      anonymous: false,
      tokenFile,
      tokenWebhook: webhook,
      accessWebhook: webhook,
      modes: ['Node', 'RBAC', 'Webhook'],
      openIdConnect: {
        issuerUrl,
        clientId: 'cluster',
        ca,
        usernameClaim: 'sub',
        usernamePrefix: '',
        groupsClaim: 'groups',
        groupsPrefix: 'oidc:',
        requiredClaims: ['hd=example.com'],
        signingAlgorithms: ['RS256'],
      },
    },
  },
});
const nobody = connect(null);

const whoIs = async (token: string) => {
  const answer = await nobody.post(
    '/apis/authentication.k8s.io/v1/selfsubjectreviews',
    {},
    { authorization: `Bearer ${token}` },
  );
  return answer.code === 201 ? answer.body.status.userInfo : answer.code;
};

t.test('without credentials there is no service when anonymous requests are not', async (t) => {
  t.equal((await nobody.get('/version')).code, 401);
});

t.test('tokens of a file, and of a webhook', async (t) => {
  t.same(await whoIs('static-secret'), {
    username: 'robot',
    uid: '42',
    groups: ['system:masters', 'others', 'system:authenticated'],
  });
  t.same(await whoIs('known-elsewhere'), {
    username: 'from-webhook',
    uid: '7',
    groups: ['hooked', 'system:authenticated'],
    extra: { team: ['a'] },
  });
  const before = asked.length;
  await whoIs('known-elsewhere');
  t.equal(asked.length, before, 'an answer is kept');
  t.equal(await whoIs('nonsense'), 401);
});

t.test('bootstrap tokens count while their Secret says so', async (t) => {
  const secrets = '/api/v1/namespaces/kube-system/secrets';
  const token = (id: string, more: Record<string, string>) =>
    admin.post(secrets, {
      metadata: { name: `bootstrap-token-${id}` },
      type: 'bootstrap.kubernetes.io/token',
      stringData: {
        'token-id': id,
        'token-secret': '0123456789abcdef',
        'usage-bootstrap-authentication': 'true',
        ...more,
      },
    });
  await token('abcdef', { 'auth-extra-groups': 'system:bootstrappers:kubeadm:default-node-token' });
  await token('old000', { expiration: '2020-01-01T00:00:00Z' });
  await token('unused', { 'usage-bootstrap-authentication': 'false' });
  t.same(await whoIs('abcdef.0123456789abcdef'), {
    username: 'system:bootstrap:abcdef',
    groups: ['system:bootstrappers', 'system:bootstrappers:kubeadm:default-node-token', 'system:authenticated'],
  });
  t.equal(await whoIs('abcdef.0123456789abcdee'), 401);
  t.equal(await whoIs('old000.0123456789abcdef'), 401);
  t.equal(await whoIs('unused.0123456789abcdef'), 401);
});

t.test('ID tokens of an OpenID Connect issuer', async (t) => {
  const sign = (claims: object, audience = 'cluster') =>
    new SignJWT({ hd: 'example.com', groups: ['dev'], ...claims })
      .setProtectedHeader({ alg: 'RS256', kid: 'k' })
      .setIssuer(issuerUrl)
      .setSubject('jane')
      .setAudience(audience)
      .setExpirationTime('1h')
      .sign(privateKey);
  t.same(await whoIs(await sign({})), {
    username: `${issuerUrl}#jane`,
    groups: ['oidc:dev', 'system:authenticated'],
  });
  t.equal(await whoIs(await sign({}, 'other')), 401);
  const endless = new SignJWT({ hd: 'example.com', iss: issuerUrl, sub: 'jane', aud: 'cluster' });
  t.equal(await whoIs(await endless.setProtectedHeader({ alg: 'RS256', kid: 'k' }).sign(privateKey)), 401);
  t.equal(await whoIs(await sign({ hd: 'elsewhere' })), 401);
  const review = await admin.post('/apis/authentication.k8s.io/v1/tokenreviews', { spec: { token: await sign({}) } });
  t.match(review.body.status, { authenticated: true, user: { username: `${issuerUrl}#jane` } });
});

t.test('a webhook is asked after the other authorizers, and can refuse', async (t) => {
  const headers = { authorization: 'Bearer known-elsewhere' };
  t.equal((await nobody.get('/api/v1/nodes', headers)).code, 200);
  t.match(asked.at(-1)!.spec, {
    user: 'from-webhook',
    groups: ['hooked', 'system:authenticated'],
    resourceAttributes: { verb: 'list', version: 'v1', resource: 'nodes' },
  });
  const refused = await nobody.get('/api/v1/secrets', headers);
  t.equal(refused.code, 403);
  t.match(refused.body.message, /cannot list resource "secrets" in API group "" at the cluster scope: no secrets$/);
  const review = await admin.post('/apis/authorization.k8s.io/v1/subjectaccessreviews', {
    spec: { user: 'x', resourceAttributes: { verb: 'get', resource: 'secrets', name: 's' } },
  });
  t.same(review.body.status, { allowed: false, denied: true, reason: 'no secrets' });
});

const rbac = '/apis/rbac.authorization.k8s.io/v1';

t.test('a webhook is also asked what admission and connections want to know', async (t) => {
  const headers = { authorization: 'Bearer known-elsewhere' };
  const role = { metadata: { name: 'wide' }, rules: [{ apiGroups: [''], resources: ['pods'], verbs: ['get'] }] };
  t.equal((await nobody.post(`${rbac}/clusterroles`, role, headers)).code, 201, 'escalate');
  const binding = { metadata: { name: 'wide' }, roleRef: { kind: 'ClusterRole', name: 'wide' } };
  t.equal((await nobody.post(`${rbac}/clusterrolebindings`, binding, headers)).code, 201, 'bind');
  t.equal((await nobody.get('/api/v1/namespaces/default/pods/none/exec', headers)).code, 404, 'create, of a WebSocket');
});

t.test('a decision that is remembered answers no other question', async (t) => {
  await grantRole(admin, 'paths', [{ nonResourceURLs: ['*'], verbs: ['get'] }], 'prober');
  await admin.post('/api/v1/namespaces/default/secrets', { metadata: { name: 'dear' } });
  await admin.get('/api/v1/namespaces/default/secrets/dear');
  const prober = connect(server.clientCertificate('prober', []), { http2: true });
  const review = await prober.post('/apis/authorization.k8s.io/v1/selfsubjectaccessreviews', {
    spec: { nonResourceAttributes: { verb: 'get', path: '/secrets/ default/dear' } },
  });
  t.ok(review.body.status.allowed);
  t.equal((await prober.get('/api/v1/namespaces/default/secrets/dear')).code, 403);
});

t.test('a node watches no pod of another by naming it in the path', async (t) => {
  const headers = { 'impersonate-user': 'system:node:n', 'impersonate-group': 'system:nodes' };
  const path = '/api/v1/watch/namespaces/default/pods/foreign?fieldSelector=spec.nodeName=n&timeoutSeconds=1';
  t.equal((await admin.get(path, headers)).code, 403);
});

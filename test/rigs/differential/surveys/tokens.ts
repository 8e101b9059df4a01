import { generateKeyPairSync, type KeyObject } from 'node:crypto';
import { decodeJwt, exportJWK, SignJWT } from 'jose';
import { newCa } from '../../../../daemon/api/testing/certificates.ts';
import { eventually } from '../../../harness/test-node.ts';
import { type Survey, startNeighbour, type Visit, whoIs, writeFile } from './survey.ts';

const tokenFile = [
  'plain,u,1',
  'grouped,u,2,"a,b",more',
  'no-uid,u,',
  'twice,first,3',
  'twice,last,4',
  ',empty,5',
  'spaced, u ,6," a, b"',
];

const bootstrapSecrets: Readonly<Record<string, object>> = {
  plain0: {},
  groups: { 'auth-extra-groups': 'system:bootstrappers:b,system:bootstrappers:a' },
  master: { 'auth-extra-groups': 'system:masters' },
  ended0: { expiration: '2001-01-01T00:00:00Z' },
  vague0: { expiration: '2999-01-01' },
  lasts0: { expiration: '2999-01-01T00:00:00+01:00' },
  unused: { 'usage-bootstrap-authentication': 'True' },
};

/** How a token is taken at the door, and in a review. */
function tokenSeer({
  admin,
  client,
  see,
}: Visit): (title: string, token: string, audiences?: string[]) => Promise<void> {
  const nobody = client(null);
  return async (title, token, audiences) => {
    const { body } = await admin.post('/apis/authentication.k8s.io/v1/tokenreviews', { spec: { token, audiences } });
    see(title, { user: await whoIs(nobody, { authorization: `Bearer ${token}` }), review: body.status });
  };
}

async function seeServiceAccounts(visit: Visit): Promise<void> {
  const { admin, see } = visit;
  const seeToken = tokenSeer(visit);
  const base = '/api/v1/namespaces/default';
  const spec = { serviceAccountName: 'a', nodeName: 'n', containers: [{ name: 'a', image: 'a' }] };
  const make = (path: string, more = {}) =>
    admin.post(path, { metadata: { name: path.endsWith('nodes') ? 'n' : 'a' }, ...more });
  for (const path of [`${base}/serviceaccounts`, `${base}/secrets`, '/api/v1/nodes']) await make(path);
  await make(`${base}/pods`, { spec });
  const bound = (kind: string, name = 'a') => ({ boundObjectRef: { apiVersion: 'v1', kind, name } });
  const requests = {
    plain: {},
    elsewhere: { audiences: ['x', 'y'] },
    projected: { ...bound('Pod'), expirationSeconds: 3607 },
    secret: bound('Secret'),
    node: bound('Node', 'n'),
  };
  const issue = async (request: object): Promise<string> =>
    (await admin.post(`${base}/serviceaccounts/a/token`, { spec: request })).body.status.token;
  for (const [title, request] of Object.entries(requests)) {
    const token = await issue(request);
    const {
      iat = 0,
      nbf = 0,
      exp = 0,
      'kubernetes.io': own,
      ...claims
    } = decodeJwt<{ 'kubernetes.io': { warnafter?: number } }>(token);
    see(`claims of ${title}`, {
      ...claims,
      ...own,
      nbf: nbf - iat,
      exp: exp - iat,
      warnafter: own.warnafter && own.warnafter - iat,
    });
    await seeToken(`account, ${title}`, token);
  }
  await seeToken('account, for one of its audiences', await issue(requests.elsewhere), ['y', 'z']);
  await seeToken('account, forged', (await issue({})).replace(/.{8}$/, 'AAAAAAAA'));
  // The original remembers for some seconds who a token is: these are not shown before.
  const [ofSecret, ofPod, ofNode, ofAccount] = await Promise.all(
    [requests.secret, requests.projected, requests.node, {}].map(issue),
  );
  for (const path of [`${base}/secrets/a`, `${base}/pods/a?gracePeriodSeconds=0`, '/api/v1/nodes/n'])
    await admin.delete(path);
  await make(`${base}/secrets`);
  await new Promise((resolve) => setTimeout(resolve, 300));
  await seeToken('account, of a secret made anew', ofSecret!);
  await seeToken('account, of a pod that is gone', ofPod!);
  await seeToken('account, of a node that is gone', ofNode!);
  await admin.delete(`${base}/serviceaccounts/a`);
  await new Promise((resolve) => setTimeout(resolve, 300));
  await seeToken('account, gone', ofAccount!);
  const { keys } = (await admin.get('/openid/v1/jwks')).body;
  see(
    'keys',
    keys.map((key: object) => Object.keys(key).sort()),
  );
}

/** Tokens of an OpenID Connect issuer, of a file, for joining, and of service accounts. */
export const tokens: Survey = async (directory) => {
  const authority = newCa('issuers');
  const rsa = () => generateKeyPairSync('rsa', { modulusLength: 2048 });
  const [first, second, curve] = [rsa(), rsa(), generateKeyPairSync('ec', { namedCurve: 'P-256' })];
  const keys = await Promise.all(
    [first, second, curve].map(async ({ publicKey }, kid) => ({ ...(await exportJWK(publicKey)), kid: `k${kid}` })),
  );
  const issuer = await startNeighbour(authority, async ({ url }): Promise<object> => {
    if (url === '/groups') return {};
    return url === '/keys' ? { keys } : { issuer: issuer.url, jwks_uri: `${issuer.url}/keys` };
  });
  const now = Math.floor(Date.now() / 1000);
  const sign = (claims: object, header: object = {}, key: KeyObject = first.privateKey) =>
    new SignJWT({
      iss: issuer.url,
      aud: 'cluster',
      exp: now + 3600,
      email: 'u@example.com',
      hd: 'example.com',
      ...claims,
    })
      .setProtectedHeader({ alg: 'RS256', kid: 'k0', ...header })
      .sign(key);
  const idTokens: Readonly<Record<string, Promise<string>>> = {
    plain: sign({}),
    'with an id': sign({ jti: 'a' }),
    'with one group': sign({ groups: 'a' }),
    'with groups': sign({ groups: ['a', '', 'system:masters'] }),
    'with odd groups': sign({ groups: [1] }),
    'with null for groups': sign({ groups: null }),
    'for several': sign({ aud: ['other', 'cluster'] }),
    'for another': sign({ aud: 'other' }),
    'of another issuer': sign({ iss: 'https://example.com' }),
    expired: sign({ exp: 1e9 }),
    endless: sign({ exp: undefined }),
    'of a clock that is a little ahead': sign({ nbf: now + 50, iat: now + 50 }),
    'not valid yet': sign({ nbf: 4e9 }),
    verified: sign({ email_verified: true }),
    'not verified': sign({ email_verified: false }),
    'verified in words': sign({ email_verified: 'true' }),
    'without a name': sign({ email: undefined }),
    'with an empty name': sign({ email: '' }),
    'with an odd name': sign({ email: 1 }),
    'without what is required': sign({ hd: undefined }),
    'with something else than is required': sign({ hd: 'a' }),
    'that names no key': sign({}, { kid: undefined }, second.privateKey),
    'that names another key': sign({}, {}, second.privateKey),
    'that names an unknown key': sign({}, { kid: 'none' }),
    'of another algorithm': sign({}, { alg: 'ES256', kid: 'k2' }, curve.privateKey),
  };
  const tokenPath = writeFile(directory, 'tokens.csv', tokenFile.join('\n'));
  const openIdConnect = {
    issuerUrl: issuer.url,
    clientId: 'cluster',
    ca: authority.cert,
    usernameClaim: 'email',
    usernamePrefix: '',
    groupsClaim: 'groups',
    groupsPrefix: 'oidc:',
    requiredClaims: ['hd=example.com'],
    signingAlgorithms: ['RS256'],
  };
  return {
    settings: { access: { tokenFile: tokenPath, openIdConnect } },
    flags: {
      'token-auth-file': tokenPath,
      'enable-bootstrap-token-auth': true,
      'oidc-issuer-url': issuer.url,
      'oidc-client-id': 'cluster',
      'oidc-ca-file': writeFile(directory, 'issuers.crt', authority.cert),
      'oidc-username-claim': 'email',
      'oidc-groups-claim': 'groups',
      'oidc-groups-prefix': 'oidc:',
      'oidc-required-claim': 'hd=example.com',
    },
    stop: issuer.stop,
    async visit(visit) {
      const { admin, client, see } = visit;
      const [seeToken, nobody] = [tokenSeer(visit), client(null)];
      for (const [id, more] of Object.entries(bootstrapSecrets)) {
        await admin.post('/api/v1/namespaces/kube-system/secrets', {
          metadata: { name: `bootstrap-token-${id}` },
          type: 'bootstrap.kubernetes.io/token',
          stringData: {
            'token-id': id,
            'token-secret': '0123456789abcdef',
            'usage-bootstrap-authentication': 'true',
            ...more,
          },
        });
      }
      await seeServiceAccounts(visit);
      for (const id of Object.keys(bootstrapSecrets)) await seeToken(`joining, ${id}`, `${id}.0123456789abcdef`);
      for (const token of ['plain', 'grouped', 'no-uid', 'twice', 'spaced', 'none'])
        await seeToken(`file, ${token}`, token);
      await seeToken('file, for another audience', 'plain', ['x']);
      for (const authorization of ['bearer plain', 'Bearer  plain', 'Bearer plain more', 'Bearer', 'Basic dTpw'])
        see(`header ${authorization}`, await whoIs(nobody, { authorization }));
      const authorization = `Bearer ${await sign({ jti: 'first' })}`;
      await eventually(
        'the keys are fetched',
        async () => typeof (await whoIs(nobody, { authorization })) === 'object',
      );
      for (const [title, token] of Object.entries(idTokens)) await seeToken(`ID token, ${title}`, await token);
      await seeToken('ID token, for another audience', await sign({}), ['cluster']);
    },
  };
};

import { generateKeyPairSync } from 'node:crypto';
import { exportJWK, SignJWT } from 'jose';
import t from 'tap';
import { serveHttps } from '../testing/backends.ts';
import { IdTokenVerifier } from './id-token.ts';

const claims = { aud: 'cluster', exp: Math.floor(Date.now() / 1000) + 3600 };

async function keyNamed(kid: string) {
  const { privateKey, publicKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
  const token = await new SignJWT(claims).setProtectedHeader({ alg: 'ES256', kid }).sign(privateKey);
  return { token, keys: [{ ...(await exportJWK(publicKey)), kid }] };
}

t.test('keys follow the issuer, and outlast its absence', async (t) => {
  const [first, second] = [await keyNamed('first'), await keyNamed('second')];
  let served: typeof first | undefined = first;
  const { url: issuerUrl, ca } = await serveHttps(t, (_, response) => {
    response.statusCode = served === undefined ? 503 : 200;
    response.end(JSON.stringify({ issuer: issuerUrl, jwks_uri: issuerUrl, keys: served?.keys }));
  });
  const verifier = new IdTokenVerifier({ issuerUrl, audiences: ['cluster'], ca, signingAlgorithms: ['ES256'] });
  let now = 0;
  t.capture(performance, 'now', () => now);

  await t.resolves(verifier.verify(first.token, claims));
  served = second;
  await t.rejects(verifier.verify(second.token, claims), /signature/, 'the issuer is not asked again at once');
  [served, now] = [undefined, 20_000];
  await t.rejects(verifier.verify(second.token, claims), /status 503/);
  await t.resolves(verifier.verify(first.token, claims), 'a token of an unknown key takes none away');
  [served, now] = [second, 40_000];
  await t.resolves(verifier.verify(second.token, claims));
  await t.rejects(verifier.verify(first.token, claims), /signature/, 'a key that is withdrawn');
});

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import * as fc from 'fast-check';
import t from 'tap';
import type { Resource } from '../../apimachinery/resource.ts';
import { secrets } from '../../apimachinery/types/resources.ts';
import { createLogger } from '../../lib/logger.ts';
import { temporaryDirectory } from '../../lib/testing/temporary-directory.ts';
import { aesCbc, aesGcm, identityTransformer, Keyring } from '../../store/encryption/transformer.ts';
import { MemoryStore } from '../../store/memory-store.ts';
import type { TestingHttp } from '../testing/http.ts';
import { serveApi } from '../testing/serve-api.ts';
import { parseEncryptionConfiguration } from './configuration.ts';
import { EncryptionKeys } from './encryption-keys.ts';

const secret = (byte: number) => Buffer.alloc(32, byte);
const encoded = (byte: number) => secret(byte).toString('base64');
const configuration = (...providers: string[]) => `
apiVersion: apiserver.config.k8s.io/v1
kind: EncryptionConfiguration
resources:
  - resources: [secrets]
    providers:
${providers.map((provider) => `      - ${provider}`).join('\n')}
`;
const gcm = (name: string, byte: number) => `aesgcm: {keys: [{name: ${name}, secret: "${encoded(byte)}"}]}`;

t.test('what is sealed opens again, with its own key and path alone', async (t) => {
  for (const make of [aesGcm, aesCbc]) {
    await fc.assert(
      fc.property(fc.uint8Array(), fc.string(), (bytes, path) => {
        const value = Buffer.from(bytes);
        const key = Buffer.from(path);
        const ring = new Keyring([make('k', secret(1))]);
        return ring.open(ring.seal(value, key), key).equals(value);
      }),
      { numRuns: 50 },
    );
  }
  const path = Buffer.from('/registry/secrets/default/a');
  const old = new Keyring([aesGcm('old', secret(1))]);
  const rotated = new Keyring([aesGcm('new', secret(2)), aesGcm('old', secret(1)), identityTransformer]);
  const sealed = old.seal(Buffer.from('value'), path);
  t.match(sealed.toString('latin1'), /^k8s:enc:aesgcm:v1:old:/);
  t.equal(rotated.open(sealed, path).toString(), 'value', 'an old key still opens');
  t.match(rotated.seal(Buffer.from('value'), path).toString('latin1'), /^k8s:enc:aesgcm:v1:new:/);
  t.equal(rotated.open(Buffer.from('plain'), path).toString(), 'plain');
  t.throws(() => old.open(sealed, Buffer.from('/registry/secrets/default/b')), { name: 'DecryptionError' });
  t.throws(() => new Keyring([identityTransformer]).open(sealed, path), /no matching prefix found/);
});

t.test('a wrong configuration is refused', async (t) => {
  const short = 'aesgcm: {keys: [{name: k, secret: "c2hvcnQ="}]}';
  t.throws(() => parseEncryptionConfiguration(configuration(short)), {
    message:
      'resources[0].providers[0].aesgcm.keys[0].secret: Invalid value: "REDACTED": secret is not of the expected length, got 5, expected one of [16 24 32]',
  });
  t.throws(() => parseEncryptionConfiguration('kind: Other'), /expected kind EncryptionConfiguration/);
});

t.test('keys are rotated while the server runs', async (t) => {
  const directory = temporaryDirectory(t);
  const path = join(directory, 'encryption.yaml');
  const key = Buffer.from('/registry/secrets/default/s');
  const sealedWith = () => keys.keyringOf(key)?.seal(Buffer.from('v'), key).toString('latin1').split(':')[4];
  writeFileSync(path, configuration(gcm('one', 1)));
  const rows = [{ handle: secrets as Resource, storage: 'secrets' }];
  const keys = new EncryptionKeys(path, rows, createLogger('encryption', 'silent'));
  t.equal(sealedWith(), 'one');
  writeFileSync(path, configuration(gcm('two', 2), gcm('one', 1)));
  keys.reload();
  t.equal(sealedWith(), 'two');
  writeFileSync(path, 'kind: Nonsense');
  keys.reload();
  t.equal(sealedWith(), 'two', 'a wrong file changes nothing');
  t.equal(keys.keyringOf(Buffer.from('/registry/pods/default/p')), undefined);
});

t.test('secrets are sealed in the store and keys are rotated', async (t) => {
  const directory = temporaryDirectory(t);
  const encryptionConfig = join(directory, 'encryption.yaml');
  const store = new MemoryStore();
  const stored = async (key: string) =>
    (await store.range({ key: Buffer.from(key) })).kvs[0]?.value.toString('latin1') ?? '';
  const serve = async (text: string, act: (http: TestingHttp) => Promise<void>) => {
    writeFileSync(encryptionConfig, text);
    const { http, stop } = await serveApi(t, { store, settings: { encryptionConfig } });
    await act(http);
    await stop();
  };
  const collection = '/api/v1/namespaces/default/secrets';
  const path = '/registry/secrets/default/s';
  await serve(configuration(gcm('one', 1), 'identity: {}'), async (http) => {
    await http.post(collection, { metadata: { name: 's' }, stringData: { a: 'hidden' } });
    await http.post('/api/v1/namespaces/default/configmaps', { metadata: { name: 'm' } });
    t.match(await stored(path), /^k8s:enc:aesgcm:v1:one:/);
    t.notMatch(await stored(path), /metadata|aGlkZGVu/);
    t.match(await stored('/registry/configmaps/default/m'), /^\{"kind":"ConfigMap"/);
    t.equal((await http.get(`${collection}/s`)).body.data.a, 'aGlkZGVu');
  });
  await serve(configuration(gcm('two', 2), gcm('one', 1)), async (http) => {
    const { body } = await http.get(`${collection}/s`);
    t.equal(body.data.a, 'aGlkZGVu', 'read with the key that wrote it');
    await http.merge(`${collection}/s`, { metadata: { labels: { a: 'b' } } });
    t.match(await stored(path), /^k8s:enc:aesgcm:v1:two:/, 'written with the newest');
  });
});

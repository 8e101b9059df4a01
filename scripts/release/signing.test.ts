import { spawnSync } from 'node:child_process';
import { generateKeyPairSync } from 'node:crypto';
import { readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { readSigningKey, writeSumsAndSignatures } from './signing.ts';

const { privateKey, publicKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
const pkcs8 = { type: 'pkcs8', format: 'pem' } as const;
const directory = t.testdir({
  encrypted: privateKey.export({ ...pkcs8, cipher: 'aes-256-cbc', passphrase: 'secret' }),
  public: publicKey.export({ type: 'spki', format: 'pem' }),
  ed25519: generateKeyPairSync('ed25519').privateKey.export(pkcs8),
  out: { a: 'one', b: 'two' },
});

t.test('a key that cannot sign is refused with the reason', async (t) => {
  t.throws(() => readSigningKey(join(directory, 'public')), /public is not a private key/);
  t.throws(() => readSigningKey(join(directory, 'ed25519')), /ECDSA and RSA only/);
  t.throws(() => readSigningKey(join(directory, 'encrypted')), /set BALSA_SIGNING_PASSPHRASE/);
});

t.test('sha256sum and openssl verify the files', async (t) => {
  const out = join(directory, 'out');
  const passes = (command: string): boolean => spawnSync('sh', ['-c', command], { cwd: out }).status === 0;
  const isSigned = (name: string) => passes(`openssl dgst -sha256 -verify ../public -signature ${name}.sig ${name}`);
  writeSumsAndSignatures(out, ['a', 'b']);
  t.same(readdirSync(out).sort(), ['SHA256SUMS', 'a', 'b']);
  t.ok(passes('sha256sum -c SHA256SUMS'));
  writeSumsAndSignatures(out, ['a', 'b'], readSigningKey(join(directory, 'encrypted'), 'secret'));
  writeFileSync(join(out, 'b'), 'changed');
  t.same(['SHA256SUMS', 'a', 'b'].filter(isSigned), ['SHA256SUMS', 'a']);
  t.notOk(passes('sha256sum -c SHA256SUMS'));
});

import { createHash, createPrivateKey, type KeyObject, sign } from 'node:crypto';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

/** Reads a private key whose signatures `openssl dgst` verifies, on the oldest hosts too. That excludes Ed25519. */
export function readSigningKey(file: string, passphrase = ''): KeyObject {
  const pem = readFileSync(file);
  let key: KeyObject;
  try {
    key = createPrivateKey({ key: pem, passphrase });
  } catch (cause) {
    const problem = pem.includes('ENCRYPTED')
      ? 'cannot be decrypted: set BALSA_SIGNING_PASSPHRASE to its passphrase'
      : 'is not a private key in PEM';
    throw new Error(`${file} ${problem}`, { cause });
  }
  if (key.asymmetricKeyType !== 'ec' && key.asymmetricKeyType !== 'rsa')
    throw new Error(`${file} is a key of type ${key.asymmetricKeyType}: install.sh verifies ECDSA and RSA only`);
  return key;
}

/** Writes `SHA256SUMS` for the files `names` in `directory`. With a key, each of them and the sums get a `.sig`. */
export function writeSumsAndSignatures(directory: string, names: readonly string[], key?: KeyObject): void {
  const read = (name: string): Buffer => readFileSync(join(directory, name));
  const sums = names.toSorted().map((name) => `${createHash('sha256').update(read(name)).digest('hex')}  ${name}\n`);
  writeFileSync(join(directory, 'SHA256SUMS'), sums.join(''));
  if (key === undefined) return;
  for (const name of [...names, 'SHA256SUMS'])
    writeFileSync(join(directory, `${name}.sig`), sign('sha256', read(name), key));
}

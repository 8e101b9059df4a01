// An empty restic repository whose key opens at once. `restic init` chooses a key that costs every command half a second of CPU time.
// So a rig that measures a backup's time or memory must not use it.
// The format is that of https://restic.readthedocs.io/en/stable/100_references.html.
import { createCipheriv, createHash, randomBytes, scryptSync } from 'node:crypto';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

const littleEndian = (bytes: Uint8Array): bigint => BigInt(`0x${Buffer.from(bytes).reverse().toString('hex')}`);

/** AES-256-CTR with Poly1305-AES. `key` has 32 bytes for the cipher, and 16 each for the MAC's k and r. */
function seal(key: Buffer, value: object): Buffer {
  const nonce = randomBytes(16);
  const sealed = createCipheriv('aes-256-ctr', key.subarray(0, 32), nonce).update(JSON.stringify(value));
  const r = littleEndian(key.subarray(48)) & 0x0ffffffc0ffffffc0ffffffc0fffffffn;
  let sum = 0n;
  for (let at = 0; at < sealed.length; at += 16)
    sum = ((sum + littleEndian(Buffer.of(...sealed.subarray(at, at + 16), 1))) * r) % (2n ** 130n - 5n);
  sum += littleEndian(createCipheriv('aes-128-ecb', key.subarray(32, 48), null).update(nonce));
  const mac = Buffer.from(BigInt.asUintN(128, sum).toString(16).padStart(32, '0'), 'hex').reverse();
  return Buffer.concat([nonce, sealed, mac]);
}

export function createRepository(directory: string, ...passwords: string[]): void {
  for (const name of ['data', 'index', 'keys', 'locks', 'snapshots'])
    mkdirSync(join(directory, name), { recursive: true });
  const [master, salt, cost] = [randomBytes(64), randomBytes(64), { N: 16, r: 1, p: 1 }];
  const part = (from: number, to: number): string => master.toString('base64', from, to);
  for (const password of passwords) {
    const data = seal(scryptSync(password, salt, 64, cost), {
      encrypt: part(0, 32),
      mac: { k: part(32, 48), r: part(48, 64) },
    });
    const key = JSON.stringify({
      kdf: 'scrypt',
      ...cost,
      salt: salt.toString('base64'),
      data: data.toString('base64'),
    });
    writeFileSync(join(directory, 'keys', createHash('sha256').update(key).digest('hex')), key);
  }
  const config = { version: 2, id: randomBytes(32).toString('hex'), chunker_polynomial: '25b468838dcb75' };
  writeFileSync(join(directory, 'config'), seal(master, config));
}

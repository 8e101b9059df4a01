import { createHash, randomBytes } from 'node:crypto';
import { Readable } from 'node:stream';
import t from 'tap';
import { hasSnapshotSize } from '../store/snapshot/snapshot-file.ts';
import { decryptSnapshot, encryptSnapshot } from './encrypted-snapshot.ts';
import { parsePasswordFile } from './snapshot-password.ts';

const origin = { version: '0.7.0', takenAt: '2027-01-01T00:00:00.000Z', server: 'n1', schedule: 'ours' };
const [headerBytes, chunkBytes] = [1024, 65_536];

const collect = async (bytes: AsyncIterable<Buffer>) => Buffer.concat(await Array.fromAsync(bytes));
const inPieces = (bytes: Buffer) =>
  Readable.from(Array.from({ length: bytes.length / 7001 + 1 }, (_, at) => bytes.subarray(at * 7001, (at + 1) * 7001)));
const encrypt = (plain: Buffer) =>
  collect(encryptSnapshot(inPieces(plain), { setting: 'backup-config', text: 'right' }, origin));
const decrypt = (file: Buffer, password = 'right') => collect(decryptSnapshot(inPieces(file), password));
const withChecksum = (...parts: Buffer[]) =>
  Buffer.concat([...parts, createHash('sha256').update(Buffer.concat(parts)).digest()]);

t.test('content of any size comes back, in a file that 0.6.0 takes for a whole snapshot', async (t) => {
  for (const size of [496, chunkBytes - 17, chunkBytes - 16]) {
    // The padding begins with this byte too.
    const plain = Buffer.alloc(size, 0x80);
    const file = await encrypt(plain);
    t.ok((await decrypt(file)).equals(plain), `${size} bytes`);
    t.ok(hasSnapshotSize(file.length) && withChecksum(file.subarray(0, -32)).equals(file));
  }
});

t.test('a wrong password, damage and changes each have their error', async (t) => {
  const file = await encrypt(randomBytes(2.5 * chunkBytes));
  await t.rejects(decrypt(file, 'wrong'), /the password is wrong/);
  await t.rejects(decrypt(file.subarray(0, -100)), /not a whole snapshot/);
  await t.rejects(decrypt(file.subarray(0, -512)), /the checksum does not match/);

  const header = file.subarray(0, headerBytes);
  const [first, second, last] = [0, 1, 2].map((index) =>
    file.subarray(headerBytes, -32).subarray(index * chunkBytes, (index + 1) * chunkBytes),
  ) as [Buffer, Buffer, Buffer];
  const headerWith = (from: string, to: string) => Buffer.from(header.toString().replace(from, to));
  const changes = {
    'cut at a chunk': [header, first, second],
    reordered: [header, second, first, last],
    overwritten: [header, first, Buffer.from(second).fill(0, 10, 30), last],
    'another header': [headerWith('"n1"', '"n2"'), first, second, last],
    'no JSON': [headerWith('{', '<'), first, second, last],
  };
  for (const [name, parts] of Object.entries(changes))
    await t.rejects(decrypt(withChecksum(...parts)), /changed after it was encrypted/, name);
  await t.rejects(decrypt(withChecksum(headerWith('"format":1', '"format":2'), last)), /format 2: use a newer/);
});

t.test('a file of format 1 opens', async (t) => {
  const header = Buffer.from(
    'balsa encrypted snapshot\n{"format":1,"salt":"00112233445566778899aabbccddeeff","check":"520ed2828183d63a758c6b6d517b2a29"}'.padEnd(
      headerBytes,
    ),
  );
  const chunk = Buffer.from(
    `
    o3J6BFlCo3dSIZKvrqvHhe8trv+uukAcsvGmfGa/d/LhsP8xhCAxG90lPrJTQkaohhHW/ujbj1/7pbUQAf+U37HdgRahuysaeVKM
    D9ggEFlIrGA/uNpIfW2qhrR3oSiMEei3sb6q+AvhogjGtFpNGPJS/NHvXPyMiwPB6HeogHS9wf65slMtp29j/p/ygQKA3IzXWh+4
    xXzb2GoCoHknYaCOGzGRI26d3H3zjittQyzL3iHtOEkyxbREZzjAkiQQBmZA1PnJCAcZMOjkQAAqAyPN4ie1fSBdlI3I2q3gu03g
    SMwdupuQsnZdXqFXRql58IGUAqvrPFngGCGorPJWxWmtblTlXA2p6wBqiyDQwY8Xb474u3VfxR0DeG+6IEgIEDkK1oYWSyMCJKGl
    MvhgRh6IT2S3DDo2qeutFetRPdYlBwqq7ZkrDSF+0YLumUmcdCLo4iasMwWLZLVJTj95QW0Tlmo+SdL0K0dAjJ/KoqkOIvsTY4Dn
    GaAxQ7VpbWBCFwmBww6qpXnaRoDJck7sG9TDQKYE1/DcrZiEawHQyOLGiq9kTtxiDNP8xtqao+RR3+hzZfKQLIRLVwrLeaC1LNeL
    +SnX5X1JLs7PvK/LYufAFDSQq/FYwhthpIUQbo7JgIo9ixgT8ZDfyZWXfPdqt8ZhSYluAaoWm2syHB8tBr4=`,
    'base64',
  );
  t.equal(String(await decrypt(withChecksum(header, chunk))), 'a snapshot');
});

t.test('a password file has one line', async (t) => {
  t.equal(parsePasswordFile('\n two words \n\n', 'f'), 'two words');
  t.throws(() => parsePasswordFile('\n', 'f'), /^f: the file is empty/);
  t.throws(() => parsePasswordFile('repository: /r\npassword: p\n', 'f'), /^f: the file has several lines/);
});

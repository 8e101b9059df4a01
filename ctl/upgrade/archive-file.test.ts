import { createHash, generateKeyPairSync, sign } from 'node:crypto';
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import t from 'tap';
import { version } from '../../daemon/lib/version.ts';
import { readArchives } from './archive-file.ts';
import { smallArchive } from './testing/small-archive.ts';

const directory = t.testdir();
const sumOf = (file: string): string => createHash('sha256').update(readFileSync(file)).digest('hex');

t.test('the sum comes from beside the archive, or from the flag', async (t) => {
  const file = smallArchive(directory);
  const sha256 = sumOf(file);
  t.match(await readArchives([file], {}), [{ sha256, version, architecture: 'amd64' }]);
  writeFileSync(`${file}.sha256`, `\ufeff${sha256.toUpperCase()}\r\n`, 'utf16le');
  await t.resolves(readArchives([file], {}), 'as PowerShell writes it');
  writeFileSync(`${file}.sha256`, '0'.repeat(64));
  await t.rejects(readArchives([file], {}), /has the SHA-256/);
  writeFileSync(`${file}.sha256`, '<html>Not Found');
  await t.rejects(readArchives([file], {}), /holds no SHA-256/);
  rmSync(`${file}.sha256`);
  await t.rejects(readArchives([file], {}), /is missing.*--sha256/);
  await t.rejects(readArchives([file], { sha256: [''] }), /has the SHA-256/);
  await t.resolves(readArchives([file], { sha256: [sha256.toUpperCase()] }));
});

t.test('with a key, a right sum is not enough', async (t) => {
  const file = smallArchive(directory);
  const pair = generateKeyPairSync('ec', { namedCurve: 'P-256' });
  const publicKey = `${file}.pub`;
  await t.rejects(readArchives([file], { publicKey }), /--public-key: cannot read/);
  writeFileSync(publicKey, pair.publicKey.export({ type: 'spki', format: 'pem' }));
  await t.rejects(readArchives([file], { publicKey }), /sig is missing/);
  for (const signature of ['', sign('sha256', Buffer.from('other'), pair.privateKey)]) {
    writeFileSync(`${file}.sig`, signature);
    await t.rejects(readArchives([file], { publicKey }), /not signed/);
  }
  writeFileSync(`${file}.sig`, sign('sha256', readFileSync(file), pair.privateKey));
  await t.resolves(readArchives([file], { publicKey }));
});

t.test('what is not one whole release is refused', async (t) => {
  const file = smallArchive(directory);
  for (const [changes, message] of [
    [{ RELEASE: undefined }, /not an archive of Balsa/],
    [{ 'libexec/upgrade': undefined }, /older than balsactl upgrade/],
    [{ RELEASE: 'version=9.9.0\narchitecture=arm64' }, /one version/],
    [{}, /one for each architecture/],
  ] as const)
    await t.rejects(readArchives([file, smallArchive(directory, changes)], {}), message);
  await t.rejects(readArchives([directory], {}), /not a file/);
  for (const content of [readFileSync(file).subarray(0, 1500), 'text', '']) {
    writeFileSync(file, content);
    await t.rejects(readArchives([file], { sha256: [sumOf(file)] }), /not an archive of Balsa/);
  }
});

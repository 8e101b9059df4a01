import fs, { mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { beforeFileCall, failWith } from '../lib/testing/file-faults.ts';
import { temporaryDirectory } from '../lib/testing/temporary-directory.ts';
import { claimDataFormat } from './data-format.ts';

t.test('data of a newer version is refused and left as it is', async (t) => {
  const directory = temporaryDirectory(t);
  const file = join(directory, 'format.json');
  claimDataFormat(directory);
  claimDataFormat(directory);
  const own = JSON.parse(readFileSync(file, 'utf8'));
  writeFileSync(file, JSON.stringify({ ...own, writtenBy: '0.0.1' }));
  claimDataFormat(directory);
  t.same(JSON.parse(readFileSync(file, 'utf8')), own);
  const newer = JSON.stringify({ format: 4, writtenBy: '9.1.0' });
  writeFileSync(file, newer);
  t.throws(() => claimDataFormat(directory), /written by balsad 9\.1\.0 in format .*: install 9\.1\.0 or a newer one/);
  t.equal(readFileSync(file, 'utf8'), newer);
});

t.test('a directory has format 2 once it has keys for Secrets, and never goes back', async (t) => {
  const directory = t.testdir();
  const claimed = () => {
    claimDataFormat(directory);
    return JSON.parse(readFileSync(join(directory, 'format.json'), 'utf8')).format;
  };
  t.equal(claimed(), 1);
  mkdirSync(join(directory, 'pki'));
  writeFileSync(join(directory, 'pki/secrets-keys.json'), '{}');
  t.equal(claimed(), 2);
  rmSync(join(directory, 'pki/secrets-keys.json'));
  t.equal(claimed(), 2);
});

t.test('a format that cannot be read is named, and not overwritten', async (t) => {
  const directory = t.testdir();
  const file = join(directory, 'format.json');
  for (const damaged of ['', '{"format":4,', 'null', '{}', '{"format":"four"}']) {
    writeFileSync(file, damaged);
    t.throws(() => claimDataFormat(directory), /format\.json is damaged: remove it/);
    t.equal(readFileSync(file, 'utf8'), damaged);
  }
});

t.test('a full disk stops a start only if the format has to go up', async (t) => {
  const directory = t.testdir({ 'format.json': '{"format":1,"writtenBy":"0.0.1"}', pki: {} });
  beforeFileCall(t, fs, 'openSync', failWith('ENOSPC', 'format.json.new'));
  t.doesNotThrow(() => claimDataFormat(directory));
  writeFileSync(join(directory, 'pki/secrets-keys.json'), '{}');
  t.throws(() => claimDataFormat(directory), /ENOSPC/);
  t.match(readFileSync(join(directory, 'format.json'), 'utf8'), /"0\.0\.1"/);
});

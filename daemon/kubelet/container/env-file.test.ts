import { symlinkSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { envFileReader, parseEnvFile } from './env-file.ts';

t.test('quoted values, over several lines, between comments', async (t) => {
  const text = "# first\n\n  A='one' # why\nB='two\n\nlines'\nC= # empty\nA='again'\nD='#'";
  t.strictSame(
    [...parseEnvFile(text, 'env')],
    [
      ['A', 'one'],
      ['B', 'two\n\nlines'],
      ['C', ''],
      ['D', '#'],
    ],
  );
  for (const wrong of ['A=bare', 'A="double"', "A ='x'", "A='open", 'word', "A='x' y", "A= 'x'", "A='x'#y"])
    t.throws(() => parseEnvFile(`\n${wrong}`, 'env'), { message: 'env:2: invalid environment variable format' }, wrong);
});

t.test('other line ends and a BOM give the same values, and a mistake is named by its line', async (t) => {
  const text = "# settings\nA='one\ntwo'\nB='three'\n";
  const saved = { cr: text.replaceAll('\n', '\r'), crlf: text.replaceAll('\n', '\r\n'), bom: `\uFEFF${text}` };
  const root = t.testdir({ ...saved, bare: "A='one'\rB=hunter2\r" });
  const value = (path: string) => envFileReader(() => root)({ volumeName: 'v', path, key: 'A', optional: true });
  for (const path of Object.keys(saved)) t.equal(await value(path), 'one\ntwo', path);
  await t.rejects(value('bare'), { message: /^couldn't parse env file: bare:2: [^2]*NAME='value'$/ });
});

t.test('a key of a file in a volume, and nothing outside it', async (t) => {
  const root = t.testdir({ secret: "A='host'", volume: { env: "A='mine'\nEMPTY=''" } });
  symlinkSync(join(root, 'secret'), join(root, 'volume', 'link'));
  const value = (path: string, key: string, optional = false) =>
    envFileReader(() => join(root, 'volume'))({ volumeName: 'v', path, key, optional });
  t.equal(await value('env', 'A'), 'mine');
  t.equal(await value('env', 'B', true), undefined);
  await t.rejects(value('env', 'B'), /^environment variable key "B" not found in file ".*env"$/);
  await t.rejects(value('link', 'A'), { message: "couldn't parse env file" });
  t.equal(await value('env', 'EMPTY'), '');
  t.equal(await value('none', 'A', true), undefined);
  await t.rejects(value('none', 'A'), { message: "couldn't parse env file" });
});

t.test("a container's env files are read once, and have 1 MiB together", async (t) => {
  const text = `A='a'\n#${'x'.repeat(600_000)}`;
  const root = t.testdir({ one: text, two: text });
  const read = envFileReader(() => root);
  for (const _ of [1, 2]) t.equal(await read({ volumeName: 'v', path: 'one', key: 'A' }), 'a');
  await t.rejects(read({ volumeName: 'v', path: 'two', key: 'A' }), {
    message: `couldn't parse env file: with "two", the container's env files have more than 1 MiB`,
  });
});

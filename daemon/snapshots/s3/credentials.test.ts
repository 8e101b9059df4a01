import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { readCredentials } from './credentials.ts';

t.test('a comment is no part of a key', async (t) => {
  const file = join(t.testdir(), 'credentials');
  const read = (written: string): string => {
    writeFileSync(
      file,
      `[default] # ours\naws_access_key_id = id\naws_secret_access_key = ${written}\n[other] ; a=b\naws_secret_access_key = no\n`,
    );
    return readCredentials(file).secretAccessKey;
  };
  for (const written of ['key # new', 'key\t;new', '"key" # "new"', "'key'"]) t.equal(read(written), 'key', written);
  for (const key of ['a#b;c', '#ab', 'a b=']) t.equal(read(key), key);
  t.equal(read('"a # b"'), 'a # b');
  t.throws(() => read('# to do'), { message: `${file}:3: the profile default has no aws_secret_access_key` });
});

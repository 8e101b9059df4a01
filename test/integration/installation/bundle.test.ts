import { isAscii } from 'node:buffer';
import { readFileSync } from 'node:fs';
import t from 'tap';

t.test('the bundles are ASCII, so that V8 keeps their source at one byte a character', async (t) => {
  for (const name of ['balsad', 'raft-worker'])
    t.ok(isAscii(readFileSync(new URL(`../../../dist/${name}.js`, import.meta.url))), name);
});

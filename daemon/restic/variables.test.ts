import t from 'tap';
import { variablesFor } from './variables.ts';

t.test("restic saves memory on a small host, unless the user's variables say otherwise", async (t) => {
  t.match(variablesFor('backup', {}, 512 << 20), { GOMAXPROCS: '1', GOGC: '20' });
  t.match(variablesFor('backup', { GOGC: '100' }, 512 << 20), { GOMAXPROCS: '1', GOGC: '100' });
  t.strictSame(Object.keys(variablesFor('backup', {}, 2 ** 32)), ['RESTIC_PROGRESS_FPS']);
});

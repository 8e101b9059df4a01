import t from 'tap';
import { variablesFor } from './variables.ts';

t.test("restic saves memory on a small host, unless the user's variables say otherwise", async (t) => {
  t.match(variablesFor('backup', {}, 512 << 20), { GOMAXPROCS: '1', GOGC: '20' });
  t.match(variablesFor('backup', { GOGC: '100' }, 512 << 20), { GOMAXPROCS: '1', GOGC: '100' });
  t.strictSame(Object.keys(variablesFor('backup', {}, 2 ** 32)), ['RESTIC_PROGRESS_FPS']);
});

t.test('only the commands that make a key get a limit on their heap, and only on a small host', async (t) => {
  const limitOf = (command, hostBytes) => variablesFor(command, {}, hostBytes).GOMEMLIMIT;
  for (const command of ['init', 'key']) t.equal(limitOf(command, 512 << 20), '40MiB');
  t.equal(limitOf('backup', 512 << 20), undefined);
  t.equal(limitOf('init', 2 ** 32), undefined);
});

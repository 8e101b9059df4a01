import { join } from 'node:path';
import t from 'tap';
import { examineAppArmor } from './apparmor-check.ts';

t.test('only a kernel with AppArmor needs its parser', async (t) => {
  const directory = t.testdir({ on: 'Y\n', off: 'N\n', parser: '' });
  const examine = (...names) => examineAppArmor(...names.map((name) => join(directory, name)));

  t.match(await examine('on', 'absent'), [{ verdict: 'warning', found: /not confined/ }]);
  t.same(await examine('on', 'parser'), []);
  t.same(await examine('off', 'absent'), []);
  t.same(await examine('absent', 'absent'), []);
});

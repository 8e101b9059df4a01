import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { setSlice } from './slice.ts';

t.test('an active slice is changed, in whatever words systemd refuses to start it again', async (t) => {
  const bin = t.testdir();
  const program = (name: string, script: string) =>
    writeFileSync(join(bin, name), `#!/bin/sh\n${script}\n`, { mode: 0o755 });
  program('busctl', `[ "$5" = StartTransientUnit ] && { echo other words >&2; exit 1; }; echo "$5 $7" >>"$0.log"`);
  program('systemctl', '[ "$*" = "is-active active.slice" ]');
  process.env['PATH'] = bin;
  await t.resolves(setSlice('active.slice', { CPUWeight: 1n }));
  await t.rejects(setSlice('missing.slice', {}), /other words/);
  t.equal(readFileSync(join(bin, 'busctl.log'), 'utf8'), 'SetUnitProperties active.slice\n');
});

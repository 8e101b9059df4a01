import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { lastLogLines } from './last-log-lines.ts';
import { crowdedJournal } from './testing/crowded-journal.ts';

t.test("a failed start shows balsad's last words, also on a node with many pods", async (t) => {
  const directory = t.testdir();
  writeFileSync(join(directory, 'journalctl'), `#!/bin/sh\n${crowdedJournal}\n`, { mode: 0o755 });
  const lines = await lastLogLines('balsad.service', '@0', { PATH: `${directory}:${process.env['PATH']}` });
  t.match(lines, /^step 22 of the start\n(step .*\n){8}last words\n$/);
});

import { spawnSync } from 'node:child_process';
import { chmodSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { addTemplates } from './application.ts';
import { installedAt } from './contents.ts';

t.test("the programs that balsad starts do not find the host's criu", async (t) => {
  const root = t.testdir({ host: { criu: '#!/bin/sh\n' } });
  chmodSync(join(root, 'host/criu'), 0o755);
  const stage = join(root, 'stage');
  addTemplates(stage);
  const environment = readFileSync(join(stage, 'libexec/environment'), 'utf8').replaceAll(installedAt, stage);
  const { status, stderr } = spawnSync('/bin/sh', ['-c', `${environment}\ncriu swrk 3`], {
    env: { PATH: join(root, 'host') },
    encoding: 'utf8',
  });
  t.equal(status, 1);
  t.match(stderr, /neither checkpoints nor restores/);
});

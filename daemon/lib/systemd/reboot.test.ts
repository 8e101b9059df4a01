import { chmodSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { isHostRebooting } from './reboot.ts';

t.test("a reboot is told from a power-off by systemd's queued target", async (t) => {
  const directory = t.testdir({ systemctl: '#!/bin/sh\necho "2210 balsa.service stop running"\necho "$JOB"\n' });
  chmodSync(join(directory, 'systemctl'), 0o755);
  process.env['PATH'] = directory;
  const isRebootingWith = (job: string) => {
    process.env['JOB'] = job;
    return isHostRebooting();
  };

  t.ok(await isRebootingWith('2113 reboot.target   start waiting'));
  t.ok(await isRebootingWith('2113 kexec.target start waiting'));
  t.notOk(await isRebootingWith('2113 poweroff.target start waiting'));
  t.notOk(await isRebootingWith('2113 before-reboot.target start waiting'));
});

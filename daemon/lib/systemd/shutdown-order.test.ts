import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { stopContainersAfterDaemon } from './shutdown-order.ts';

t.test('containers are ordered before balsad, and systemd is reloaded once for each boot', async (t) => {
  const directory = t.testdir();
  writeFileSync(join(directory, 'systemctl'), '#!/bin/sh\necho "$@" >>"$0.log"\n', { mode: 0o755 });
  process.env['PATH'] = directory;
  await stopContainersAfterDaemon(directory);
  await stopContainersAfterDaemon(directory);
  t.match(readFileSync(join(directory, 'cri-containerd-.scope.d/balsad.conf'), 'utf8'), /^Before=balsad.service$/m);
  t.equal(readFileSync(join(directory, 'systemctl.log'), 'utf8'), 'daemon-reload\n');
});

t.test("a shutdown keeps D-Bus and the pods' network volumes until balsad has stopped", async (t) => {
  const unit = readFileSync(new URL('../../../deploy/balsad.service', import.meta.url), 'utf8');
  for (const name of ['dbus.service', 'remote-fs.target']) t.match(unit, new RegExp(`^After=.*\\b${name}`, 'm'));
});

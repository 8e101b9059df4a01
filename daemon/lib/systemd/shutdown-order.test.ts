import { readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { removeShutdownOrder, stopContainersAfterDaemon } from './shutdown-order.ts';

/** Starts balsad twice in each of two boots. */
async function bootTwice(root: string, runtime: string): Promise<string> {
  writeFileSync(join(root, 'systemctl'), '#!/bin/sh\necho "$@" >>"$0.log"\n', { mode: 0o755 });
  process.env['PATH'] = root;
  for (const _boot of [1, 2]) {
    rmSync(join(root, 'run'), { recursive: true, force: true });
    await stopContainersAfterDaemon(runtime, root);
    await stopContainersAfterDaemon(runtime, root);
  }
  return readFileSync(join(root, 'systemctl.log'), 'utf8');
}

t.test('containers are ordered before balsad, and systemd is reloaded only in the first boot', async (t) => {
  const root = t.testdir();
  const units = join(root, 'etc/systemd/system');
  t.equal(await bootTwice(root, 'containerd'), 'daemon-reload\n');
  t.strictSame(readdirSync(units), ['cri-containerd-.scope.d']);
  t.match(readFileSync(join(units, 'cri-containerd-.scope.d/balsad.conf'), 'utf8'), /^Before=balsad.service$/m);

  await removeShutdownOrder(root);
  t.strictSame(readdirSync(units), []);
});

t.test("Docker's containers are ordered only from the start of balsad on", async (t) => {
  const root = t.testdir();
  t.equal(await bootTwice(root, 'docker'), 'daemon-reload\n'.repeat(2));
  t.notOk(readdirSync(root).includes('etc'));
  t.strictSame(readdirSync(join(root, 'run/systemd/system')), ['docker-.scope.d']);
});

t.test("a shutdown keeps D-Bus and the pods' network volumes until balsad has stopped", async (t) => {
  const unit = readFileSync(new URL('../../../deploy/balsad.service', import.meta.url), 'utf8');
  for (const name of ['dbus.service', 'remote-fs.target']) t.match(unit, new RegExp(`^After=.*\\b${name}`, 'm'));
});

import { execFileSync } from 'node:child_process';
import { mkdirSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import t from 'tap';
import { configFromArguments } from '../../../daemon/config/config.ts';
import { hostChecker } from '../../../daemon/kubelet/node/host-checks.ts';
import { faultOfError, writeBlock, writeBlockIsolated, writeTimestamp } from '../../../daemon/lib/disk-health.ts';
import { FailingDisk } from '../../harness/failing-disk.ts';

const run = (program, ...args) => execFileSync(program, args, { encoding: 'utf8' }).trim();

for (const name of ['kubelet', 'containerd/root'])
  await t.test(`no pod starts while an error keeps the disk of ${name} read-only`, async (t) => {
    const dataDir = t.testdir();
    const [image, directory] = [join(dataDir, 'disk'), join(dataDir, name)];
    const config = configFromArguments([`--data-dir=${dataDir}`, '--snapshotter=native']);
    const problem = async () => (await hostChecker(config)()).find((text) => text.startsWith('disk: '));
    const mounted = async (use) => {
      run('mount', '-o', 'loop,errors=remount-ro', image, directory);
      await use().finally(() => run('umount', directory));
    };
    mkdirSync(directory, { recursive: true });
    run('mkfs.ext4', '-q', image, '8M');
    await mounted(async () => {
      t.equal(await problem(), undefined);
      writeFileSync(`/sys/fs/ext4/${basename(run('findmnt', '-no', 'SOURCE', directory))}/trigger_fs_error`, 'test');
      t.match(await problem(), `${directory} is read-only`);
    });
    await mounted(async () => t.equal(await problem(), undefined, 'until it is mounted again'));
  });

for (const write of [writeBlock, writeBlockIsolated, writeTimestamp])
  await t.test(`${write.name} notices a frozen and a read-only disk`, async (t) => {
    const disk = new FailingDisk(t, t.testdir(), 16);
    disk.fail('hung');
    const written = write(disk.directory);
    t.equal(await Promise.race([written, delay(500, 'waits')]), 'waits');
    disk.recover();
    await written;
    disk.fail('read-only');
    t.equal(await write(disk.directory).catch(faultOfError), 'is read-only');
  });

import { execFileSync } from 'node:child_process';
import { mkdirSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import t from 'tap';
import { configFromArguments } from '../../../daemon/config/config.ts';
import { hostChecker } from '../../../daemon/kubelet/node/host-checks.ts';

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

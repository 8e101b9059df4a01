import t from 'tap';
import { whyWritesNeedFlushes } from './write-cache.ts';

const [ext4, btrfs, zfs] = [0xef53, 0x9123683e, 0x2fc12fc1];

t.test('flushes are left out only where the kernel makes each write durable', async (t) => {
  for (const kernel of ['6.1.0-18-amd64', '6.12.47+rpt-rpi-2712', '7.0.0', '10.0-rc1'])
    t.equal(whyWritesNeedFlushes(kernel, ext4), undefined, kernel);
  t.equal(whyWritesNeedFlushes('6.8.0', btrfs | 0), undefined, 'statfs may return the type with a sign');

  t.equal(whyWritesNeedFlushes('5.14.0-427.el9.x86_64', ext4), 'Linux 5.14 is older than 6.1');
  t.equal(whyWritesNeedFlushes('6.0.19', ext4), 'Linux 6.0 is older than 6.1');
  t.equal(whyWritesNeedFlushes('6.8.0', zfs), 'the file system is not ext4, XFS or btrfs');
});

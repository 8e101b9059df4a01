import t from 'tap';
import { withMountRemedy } from './mount-remedies.ts';

t.test("a runtime's error about a mount gets its way out", async (t) => {
  const notShared = 'path "/" is mounted on "/" but it is not a shared or slave mount';
  const config = { mounts: [{ propagation: 1 }] };
  t.match(withMountRemedy(notShared, config), /mount; run .*rshared/);
  t.equal(withMountRemedy(notShared, { mounts: [{ propagation: 0 }] }), notShared, 'no mount asks for propagation');
  const mounting = 'error mounting "/a" to rootfs at "/b"';
  for (const other of [mounting, 'chdir to cwd: not a directory']) t.equal(withMountRemedy(other, config), other);
});

import t from 'tap';
import { refuseEndedRuntimes } from './ended-runtimes.ts';

const programs = {
  containerd: { version: '2.1.9', endOfLife: '2026-07-03' },
  runc: { version: '1.3.6', endOfLife: '2026-11-27' },
};
const runc = { program: 'runc', fileName: 'runc.arm64' };
const containerd = (version) => ({ program: 'containerd', fileName: `containerd-${version}-linux-arm64.tar.gz` });
const release =
  (builds, day = '2027-01-10') =>
  () =>
    refuseEndedRuntimes({ name: 'arm64' }, builds, programs, new Date(day));

t.test('an ended runtime stops a release, which names the download that it takes instead', async (t) => {
  t.throws(release([]), /containerd 2.1.9 ended .*-linux-arm64.tar.gz\n.*runc 1.3.6 ended .*\/runc.arm64\n/);
  t.throws(release([containerd('2.3.9')]), /^the support of runc/);
  t.throws(release([runc, containerd('2.2.10')]), /^containerd-2.2.10-linux-arm64.tar.gz is too old/);
});

t.test("a supported package, or a maker's build, is released", async (t) => {
  t.doesNotThrow(release([], '2026-07-02'));
  t.doesNotThrow(release([runc, containerd('2.3.10')]));
});

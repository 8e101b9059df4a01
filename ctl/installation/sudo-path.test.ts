import t from 'tap';
import { isHiddenFromSudo } from './sudo-path.ts';

const rhel = 'Defaults    secure_path = /sbin:/bin:/usr/sbin:/usr/bin\n';
const debian = 'Defaults\tsecure_path="/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin"\n';

for (const [name, files, isHidden] of [
  ['RHEL', { sudoers: rhel }, true],
  ['Debian', { sudoers: debian }, false],
  ['a host without sudo', {}, false],
  ['a comment', { sudoers: `# ${rhel}` }, false],
  ['a drop-in', { sudoers: rhel, 'sudoers.d': { local: debian, 'z.rpmsave': rhel, directory: {} } }, false],
])
  t.test(name, async (t) => t.equal(isHiddenFromSudo('/usr/local/bin', t.testdir(files)), isHidden));

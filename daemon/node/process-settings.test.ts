import { readFileSync } from 'node:fs';
import t from 'tap';
import { resetEnvironment } from './process-settings.ts';

t.test("the shell's programs come first, and the system's are always found", async (t) => {
  Object.assign(process.env, { PATH: '/opt/bin::.:/usr/bin', LC_ALL: 'de_DE.UTF-8' });
  resetEnvironment();
  t.equal(process.env['PATH'], '/opt/bin:/usr/bin:/usr/local/sbin:/usr/local/bin:/usr/sbin:/sbin:/bin');
  t.equal(process.env['LC_ALL'], 'C');
});

t.test('the systemd unit has no restriction that pods would inherit', async (t) => {
  const unit = readFileSync(new URL('../../deploy/balsad.service', import.meta.url), 'utf8');
  t.notMatch(unit, /^(CapabilityBoundingSet|NoNewPrivileges|SystemCall|Protect|Private|Restrict)/m);
});

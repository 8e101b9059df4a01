import t from 'tap';
import { loadConfig } from '../../daemon/config/config.ts';
import { examinePressure } from './pressure-check.ts';

t.test('a node below an eviction threshold is named, with the option', async (t) => {
  const dataDir = t.testdir();
  const examine = (threshold, role = 'server,agent') =>
    examinePressure(loadConfig({}, { BALSA_DATA_DIR: dataDir, BALSA_ROLE: role, BALSA_EVICTION_HARD: threshold }));

  t.match(await examine('nodefs.available<1Pi'), [
    { verdict: 'warning', found: `nodefs.available fell below 1073741824Mi (--eviction-hard) on the file system of` },
  ]);
  t.match(await examine('memory.available<1Pi'), [{ found: /takes no pods, because memory\.available/ }]);
  t.same(await examine('nodefs.available<1'), []);
  t.same(await examine('nodefs.available<1Pi', 'server'), [], 'a server alone runs no pods');
});

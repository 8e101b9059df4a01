import { mkdirSync, realpathSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { describeVolumePlan, planVolumes } from './uninstall.ts';

t.test('the trash counts as data only while it has an entry', async (t) => {
  const root = realpathSync(t.testdir({ 'local-path': { '.balsa-trash': { hours: '3' } } }));
  t.equal(describeVolumePlan(await planVolumes(root, false)), '');

  mkdirSync(join(root, 'local-path/.balsa-trash/t1234567'));
  t.match(describeVolumePlan(await planVolumes(root, false)), /^--clean deletes .*\n.*\(the trash/);
});

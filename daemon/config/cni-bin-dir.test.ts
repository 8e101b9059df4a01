import { join } from 'node:path';
import t from 'tap';
import { cniPluginNames, defaultCniBinDir } from './cni-bin-dir.ts';

t.test('the first directory that has all the plugins is the default', async (t) => {
  const all = Object.fromEntries(cniPluginNames.map((name) => [name, '']));
  const root = t.testdir({ partial: { loopback: '', flannel: '' }, whole: all, later: { ...all } });
  const choose = (...names: string[]) => defaultCniBinDir(names.map((name) => join(root, name)));
  t.equal(choose('missing', 'partial', 'whole', 'later'), join(root, 'whole'));
  t.equal(choose('missing', 'partial'), join(root, 'missing'));
});

import { existsSync, readlinkSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { linkNode } from './program-files.ts';

t.test('the service gets the Node that installed it', async (t) => {
  const root = t.testdir({ usr: { bin: { node: '' }, lib: { balsa: {} } }, nvm: { node: '' } });
  const link = join(root, 'usr/lib/balsa/node');
  linkNode(root, join(root, 'nvm/node'));
  t.equal(readlinkSync(link), join(root, 'nvm/node'));
  linkNode(root, join(root, 'usr/bin/node'));
  t.notOk(existsSync(link), "the system's Node needs no link");
});

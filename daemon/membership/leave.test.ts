import t from 'tap';
import { configFromArguments } from '../config/config.ts';
import { createCa } from '../transport/tls/certificate.ts';
import { leave } from './leave.ts';

t.test('a node does not leave under the name of another', async (t) => {
  const { cert } = await createCa('system:node:shed', new Date());
  const dataDir = t.testdir({ pki: { 'kubelet.crt': cert } });
  const leaveAs = (name) =>
    leave(configFromArguments([`--data-dir=${dataDir}`, `--node-name=${name}`, '--node-ip=127.0.0.1']), false, t.fail);

  await t.rejects(leaveAs('attic'), /belongs to the node shed, not to attic: .* add --node-name shed$/);
  await t.rejects(leaveAs('shed'), /holds no node of a cluster/, 'its own name passes that check');
});

import t from 'tap';
import { type CopyState, withReplication } from '../../daemon/volumes/replication/rules/record.ts';
import { drbdAnnotation } from '../../daemon/volumes/replication/rules/report.ts';
import { otherCopyWarning, whyBackupIsNotUsed } from './surviving-copies.ts';

const nodeOf = (name: string, drbd = 'true') => ({
  metadata: { name, annotations: { [drbdAnnotation]: drbd } },
  spec: {},
  status: { conditions: [{ type: 'Ready', status: 'True' }] },
});
const plain = { metadata: { name: 'pvc-1' }, spec: { claimRef: { namespace: 'shop', name: 'db' } } };
const copyOn = (node: string, state: CopyState) => ({
  id: node.repeat(8),
  node,
  path: '/pvc-1_shop_db',
  state,
  decisions: 0,
});
const withStandby = (state: CopyState) =>
  withReplication(plain, { copies: [copyOn('a', 'Current'), copyOn('b', state)], primary: 'a' });

t.test("a lost node's backup does not replace a current copy, nor go to a node without DRBD", async (t) => {
  const [standby, target, unable] = [nodeOf('b'), nodeOf('c'), nodeOf('c', 'install the module')];
  t.match(whyBackupIsNotUsed(withStandby('Current'), 'a', target, [standby]), /node b is current/);
  t.equal(whyBackupIsNotUsed(withStandby('Current'), 'a', target, []), undefined, 'both nodes are lost');
  t.equal(whyBackupIsNotUsed(withStandby('Outdated'), 'a', target, [standby]), undefined);
  t.match(whyBackupIsNotUsed(withStandby('Outdated'), 'a', unable, []), /install the module/);
  t.equal(whyBackupIsNotUsed(plain, 'a', unable, []), undefined);
});

t.test('a copy that may be newer than the backup is named', async (t) => {
  t.match(otherCopyWarning(withStandby('Outdated'), 'a'), /use-copy db -n shop --node b$/);
  t.equal(otherCopyWarning(withStandby('New'), 'a'), undefined);
});

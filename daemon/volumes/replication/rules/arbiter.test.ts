// The rules that take more faults to matter than CI explores in test/rigs/arbiter/.
import t from 'tap';
import { nextStep } from './arbiter.ts';
import { afterStoreRestore, afterTransition } from './transitions.ts';

const copies = ['a', 'b'].map((node) => ({ id: node, node, path: '', state: 'Current', decisions: 2 }));
const failingOver = { copies, primary: 'a', request: { type: 'Failover', to: 'b' } };
const alone = { role: 'Primary', disk: 'UpToDate', connection: 'StandAlone', peerRole: 'Unknown', peerDisk: 'Unknown' };
const seen = (decisionsOnDisk, device) => ({ decisionsOnDisk, device, isInUse: true, isPeerExpected: true });

await t.test('a deposed primary is invited only after it has given up its device', async (t) => {
  const takenOver = afterTransition(failingOver, 'b', 'outdatePeer');
  t.same(nextStep(takenOver, 'b', seen(3, alone)), { action: 'wait' });
  t.same(nextStep(takenOver, 'a', seen(2, { ...alone, isSuspended: true })), { action: 'abandon' });

  const { record } = nextStep(takenOver, 'a', seen(2, undefined));
  t.has(nextStep(record, 'b', seen(3, alone)), { transition: 'invitePeer' });
});

await t.test('a primary records that it will not connect, before it outdates an invited copy', async (t) => {
  const invited = { primary: 'a', copies: [copies[0], { ...copies[1], state: 'Syncing' }] };
  const { transition, record } = nextStep(invited, 'a', { ...seen(2, alone), isPeerExpected: false });
  t.equal(transition, 'giveUpOnPeer');
  t.has(nextStep(record, 'a', seen(2, alone)), { transition: 'outdatePeer' });
});

await t.test('a copy that has restarted does not take over', async (t) => {
  for (const device of [undefined, { ...alone, role: 'Secondary', disk: 'Consistent' }])
    t.has(nextStep(failingOver, 'b', seen(2, device)), { transition: 'doubtOwnCopy' });
});

await t.test('a copy that has stopped cleanly takes over when it is asked, unless its disk fails', async (t) => {
  const stepOf = (record, device) => nextStep(record, 'b', { ...seen(2, device), hasStoppedCleanly: true });
  const attached = { ...alone, role: 'Secondary', disk: 'Consistent' };
  t.same(stepOf(failingOver, undefined), { action: 'attach' });
  t.same(stepOf({ copies, primary: 'a' }, attached), { action: 'wait' });
  t.has(stepOf(failingOver, attached), { transition: 'outdatePeer' });
  t.has(stepOf(failingOver, { ...attached, disk: 'Diskless' }), { transition: 'doubtOwnCopy' });
});

await t.test('a store from before a failover does not resume the former primary', async (t) => {
  const restored = afterTransition(afterStoreRestore(failingOver), 'a', 'checkIn');
  const unaware = { ...alone, connection: 'Connected', peerRole: 'Secondary', peerDisk: 'UpToDate' };
  t.same(nextStep(restored, 'a', seen(2, unaware)), { action: 'wait' });
  t.same(nextStep(restored, 'a', seen(2, { ...alone, connection: 'Connecting', isSuspended: true })), {
    action: 'wait',
  });
  t.has(nextStep(restored, 'b', seen(3, alone)), { transition: 'dispute' });
});

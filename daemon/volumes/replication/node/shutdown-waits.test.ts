import { pino } from 'pino';
import t from 'tap';
import { node } from '../../../apimachinery/testing/objects.ts';
import { shutdownMessage } from '../../../node-loss/rules/node-loss.ts';
import { reportedVolume } from '../rules/testing/reported-volume.ts';
import { ReplicatedVolumes } from './replicated-volumes.ts';
import { waitForOtherCopies, waitForSwitches } from './shutdown-waits.ts';

const logger = pino({ level: 'silent' });
const shuttingDown = (name: string) => ({
  ...node(name),
  status: { conditions: [{ type: 'Ready', status: 'False', message: shutdownMessage }] },
});
const syncing = reportedVolume({ a: 'Current', b: 'Syncing' }, { b: { syncedPercent: 21 } });
const protectedOnA = reportedVolume({ a: 'Current', b: 'Current' });
const protectedOnB = reportedVolume({ b: 'Current', a: 'Current' });

/** Node a, which gets the next of `versions` at each read of its volume. */
function reading(versions: readonly unknown[], a = node('a'), b = node('b')) {
  const unread = [...versions];
  const client = { get: async () => (unread.length > 1 ? unread.shift() : (unread.splice(0)[0] ?? versions.at(-1))) };
  return { unread, context: { client, logger, nodeName: 'a', nodeNamed: async (name) => (name === 'a' ? a : b) } };
}

t.test('a shutdown waits while the other copy catches up, and says so', async (t) => {
  const { context, unread } = reading([syncing, protectedOnA]);
  const statuses: string[] = [];
  await waitForOtherCopies(context, ['pvc-1'], (status) => statuses.push(status));
  t.same(unread, []);
  t.match(statuses.join('\n'), /^the shutdown waits .* its copy on b is catching up, 21%; to go on at once, cordon/);
});

t.test('a shutdown does not wait for a node that is cordoned, or is shutting down too', async (t) => {
  for (const b of [node('b', { unschedulable: true }), shuttingDown('b')]) {
    const behind = reading([syncing, protectedOnA], node('a'), b);
    await waitForOtherCopies(behind.context, ['pvc-1'], () => {});
    const current = reading([protectedOnA, protectedOnB], shuttingDown('a'), b);
    await waitForSwitches(current.context, ['pvc-1'], () => false);
    t.same([behind.unread.length, current.unread.length], [1, 1]);
  }
});

t.test('a shutdown waits for a switch that the leader has yet to request', async (t) => {
  const reported = reading([protectedOnA, protectedOnB], shuttingDown('a'));
  await waitForSwitches(reported.context, ['pvc-1'], () => false);
  t.same(reported.unread, []);

  const unreported = reading([protectedOnA, protectedOnB]);
  await waitForSwitches(unreported.context, ['pvc-1'], () => false);
  t.equal(unreported.unread.length, 1, 'without fast-failover, no request comes');
});

t.test("a pod's grace period does not count against the switch", async (t) => {
  for (const isStopping of [true, false]) {
    const { context, unread } = reading([protectedOnA, protectedOnA, protectedOnB], shuttingDown('a'));
    // Twenty seconds pass with each read.
    const now = () => -20_000 * unread.length;
    await waitForSwitches(context, ['pvc-1'], () => isStopping, now);
    t.equal(unread.length, isStopping ? 0 : 2);
  }
});

t.test('the pod of a volume that stays is stopped by its worker', async (t) => {
  const stopped: string[] = [];
  const workers = { get: (uid) => ({ phase: 'syncing', stopForShutdown: async () => void stopped.push(uid) }) };
  const volumes = new ReplicatedVolumes({ ...reading([]).context, offline: {}, workers, dataDir: t.testdir() });
  const runner = volumes.follow('pvc-1').runnerOf({ id: '00000000', path: '/v/pvc-1_default_data' });
  runner.copy.isMounted = async () => true;
  await runner.gate.admitPod('db');
  await volumes.leaveForShutdown();
  t.same(stopped, ['db']);
});

import { setImmediate as nextTurn } from 'node:timers/promises';
import { pino } from 'pino';
import t from 'tap';
import { persistentvolumes } from '../../../apimachinery/types/resources.ts';
import { FakeClient } from '../../../client/testing/fake-client.ts';
import { eventually } from '../../../lib/testing/eventually.ts';
import { PodFreezes } from '../../backups/node/reading/pod-freezes.ts';
import { recordedDirectories } from '../../directories/node/directories.ts';
import { localPathObject } from '../../directories/rules/volume.ts';
import { overdueAnnotation } from '../rules/departure.ts';
import type { DeviceState } from '../rules/device-state.ts';
import { misplacedCopyAnnotation } from '../rules/misplaced-copy.ts';
import { type Copy, type Replication, replicationOf, withReplication } from '../rules/record.ts';
import { copyReportPrefix, reportOf } from '../rules/report.ts';
import { canGrowDevice } from './copy-growth.ts';
import { CopyRunner } from './copy-runner.ts';
import { Verifications } from './verification.ts';

const dataDir = t.testdir();
const path = '/disk/pvc-1_default_db';
const copyOf = (node: string): Copy => ({ id: node.repeat(8), node, path, state: 'Current', decisions: 0 });
const connected = { connection: 'Connected', peerRole: 'Secondary', peerDisk: 'UpToDate', isSuspended: false } as const;
const cutOff = { connection: 'Connecting', peerRole: 'Unknown', peerDisk: 'Unknown', isSuspended: true } as const;
const attached = { ...cutOff, role: 'Secondary', disk: 'Consistent', isSuspended: false } as const;

/** Node a, whose kernel and disk only note what is done to them. */
async function startNode(ageDays = 0) {
  const calls: string[] = [];
  const host = {
    device: { role: 'Primary', disk: 'UpToDate', ...connected } as DeviceState | undefined,
    isInconsistent: false,
    verifiedPercent: undefined as number | undefined,
    isMounted: true,
    decisions: 0,
  };
  const set = (change: Partial<DeviceState>): void => {
    host.device = { ...host.device!, ...change };
  };
  const call =
    (name: string, effect: () => unknown = () => {}) =>
    async (): Promise<void> => {
      calls.push(name);
      await effect();
    };
  const copy = {
    files: {
      ...copyOf('a'),
      read: async () => ({ decisions: host.decisions, imageBytes: 4096 }),
      saveDecisions: async (decisions: number) => Object.assign(host, { decisions }),
      linkState: async () => 'ThisCopy',
      isInconsistent: async () => host.isInconsistent,
      sync: call('sync'),
    },
    device: {
      status: async () =>
        host.device && { state: host.device, verifiedPercent: host.verifiedPercent, outOfSyncBytes: 8192 },
      attach: (_files, { comparesAllBlocks }) =>
        call(comparesAllBlocks ? 'attach, comparing all blocks' : 'attach', () => set(attached))(),
      sizeBytes: async () => 4096,
      disconnect: call('disconnect', () => set({ connection: 'StandAlone' })),
      resumeWrites: call('resumeWrites', () => set({ isSuspended: false })),
      promote: call('promote', () => set({ role: 'Primary' })),
      demote: call('demote', () => set({ role: 'Secondary' })),
      preventReconnection: call('preventReconnection'),
      verify: call('verify', () => Object.assign(host, { verifiedPercent: 0 })),
    },
    isMounted: async () => host.isMounted,
    isShutDown: async () => false,
    processes: async () => [],
    mount: call('mount', () => new Promise(() => {})),
    unmount: call('unmount', () => Object.assign(host, { isMounted: false })),
    cutOff: call('cutOff'),
    remove: call('remove', () => Object.assign(host, { device: undefined })),
  };

  const client = new FakeClient();
  const read = () => client.get(persistentvolumes, { name: 'pvc-1' });
  const record = { copies: [copyOf('a'), copyOf('b')], primary: 'a', port: 17400 };
  await client.create(
    persistentvolumes,
    withReplication(localPathObject({ volume: 'pvc-1', node: 'a', path }, {}), record),
  );
  const changeRecord = async (change: Partial<Replication>) =>
    client.update(persistentvolumes, withReplication(await read(), { ...record, ...change }));

  const annotate = (key: string, value: object) => {
    const annotations = { [key]: JSON.stringify(value) };
    return client.patch(persistentvolumes, { name: 'pvc-1' }, { metadata: { annotations } }, { type: 'merge' });
  };

  // Unlike the API, the fake's status subresource drops annotations.
  const patch: FakeClient['patch'] = (resource, key, body) => {
    calls.push(JSON.stringify(body).includes('balsa.io/replication') ? 'record' : 'report');
    return client.patch(resource, key, body, { type: 'merge' });
  };
  const worker = { phase: 'syncing', condemn: call('condemn') };
  const workers = { get: () => worker, wakeAll() {} };
  const context = {
    dataDir,
    client: { patch },
    nodeName: 'a',
    logger: pino({ level: 'silent' }),
    workers,
    freezes: new PodFreezes(),
  };
  const verifications = new Verifications(() => Date.now() + ageDays * 86_400_000);
  const runner = new CopyRunner(context as never, copy as never, verifications, () => {});

  /** Returns what was done, without the reports. */
  async function advance(rounds = 8): Promise<string[]> {
    calls.length = 0;
    for (let round = 0; round < rounds; round++) {
      const volume = await read();
      await runner.advance(volume, replicationOf(volume)!, replicationOf(volume)!.copies[0]!);
      await nextTurn();
    }
    return calls.filter((name) => name !== 'report');
  }
  return { host, set, calls, worker, gate: runner.gate, read, changeRecord, annotate, advance };
}

t.test('a connected primary is left alone, and reported once', async (t) => {
  const { advance, calls } = await startNode();
  await advance();
  t.same(calls, ['report']);
});

t.test('a mount that waits for a suspended write does not hold up the step that resumes it', async (t) => {
  const { host, set, advance } = await startNode();
  host.isMounted = false;
  t.same(await advance(), ['mount']);
  set(cutOff);
  t.same(await advance(), ['disconnect', 'record', 'resumeWrites']);
});

t.test('a standby flushes its disk before it becomes the only current copy', async (t) => {
  const { host, set, advance, changeRecord } = await startNode();
  host.isMounted = false;
  set({ ...cutOff, role: 'Secondary', isSuspended: false });
  await changeRecord({ primary: 'b', request: { type: 'Failover', to: 'a' } });
  t.same(await advance(), ['disconnect', 'sync', 'record', 'promote', 'mount']);
});

t.test('no container starts on a suspended volume, and the loser ends its pods first', async (t) => {
  const { set, gate, advance, changeRecord } = await startNode();
  await gate.admitPod('pod');
  await gate.checkStart('pod');
  set(cutOff);
  await t.rejects(gate.checkStart('pod'), /has lost its other copy/);

  await changeRecord({ primary: 'b', copies: [{ ...copyOf('a'), state: 'Outdated' }, copyOf('b')] });
  t.same(await advance(1), ['condemn', 'cutOff', 'remove']);
  t.equal(await gate.admitPod('other'), false);
});

t.test('a copy that may lack blocks which no bitmap marks is compared whole', async (t) => {
  const { host, set, advance, changeRecord, read } = await startNode();
  await changeRecord({ primary: 'b', copies: [{ ...copyOf('a'), state: 'Outdated' }, copyOf('b')] });
  set({ ...attached, disk: 'Diskless' });
  t.same(await advance(), ['remove', 'attach, comparing all blocks'], 'after its disk has failed');
  await eventually('the report forgets the failure', async () => {
    await advance(1);
    return !reportOf(await read(), copyOf('a')).hasDiskFailed;
  });

  host.device = undefined;
  t.same(await advance(), ['attach'], 'not after a plain restart');

  const restarted = await startNode();
  await restarted.changeRecord({ primary: 'b', copies: [{ ...copyOf('a'), state: 'Outdated' }, copyOf('b')] });
  Object.assign(restarted.host, { device: undefined, isInconsistent: true });
  t.same(await restarted.advance(), ['attach, comparing all blocks'], 'after a restart during a resync');
  t.same(await recordedDirectories(dataDir), [path], 'a shutdown finds each copy that has a device');
});

t.test('a switch waits for the pod', async (t) => {
  const { gate, worker, advance, changeRecord } = await startNode();
  await gate.admitPod('pod');
  await changeRecord({ request: { type: 'Switch', to: 'b' } });
  t.same(await advance(), []);
  worker.phase = 'terminated';
  t.same(await advance(), ['unmount', 'demote', 'record']);
});

for (const isInterrupted of [false, true])
  t.test(`the weekly comparison ${isInterrupted ? 'has no result if it is cut off' : 'is reported'}`, async (t) => {
    const { host, set, advance, read } = await startNode(8);
    t.same(await advance(1), ['verify']);
    host.verifiedPercent = undefined;
    if (isInterrupted) set(cutOff);
    t.notOk((await advance()).includes('verify'));
    t.equal(reportOf(await read(), copyOf('a')).verified?.differingBytes, isInterrupted ? undefined : 8192);
  });

t.test('a difference counts before the comparison has ended, and DRBD may not reconnect by itself', async (t) => {
  const { host, advance, read } = await startNode();
  host.verifiedPercent = 10;
  t.same(await advance(), ['preventReconnection']);
  t.equal(reportOf(await read(), copyOf('a')).verified?.differingBytes, 8192);
});

t.test('copies that differ do not meet after both nodes have restarted', async (t) => {
  const { host, advance, changeRecord, annotate, read } = await startNode();
  host.device = { ...attached, connection: 'StandAlone' };
  await changeRecord({ copies: ['a', 'b'].map((node) => ({ ...copyOf(node), state: 'Unconfirmed' })) });
  await annotate(copyReportPrefix + copyOf('b').id, { verified: { at: '2027-01-01T00:00:00Z', differingBytes: 1 } });
  t.same(await advance(), []);
  t.equal(reportOf(await read(), copyOf('a')).problem, undefined, 'no connection was tried');
});

t.test('a primary lets a misplaced copy go only once the leader has a place for the next', async (t) => {
  const { set, advance, annotate } = await startNode();
  const misplaced = { id: copyOf('b').id, claim: 'wal', node: 'c' };
  await annotate(misplacedCopyAnnotation, misplaced);
  t.same(await advance(), []);
  await annotate(misplacedCopyAnnotation, { ...misplaced, isMoving: true });
  t.same(await advance(1), ['disconnect']);
  set({ ...cutOff, connection: 'StandAlone' });
  t.same(await advance(), ['record', 'resumeWrites']);
});

for (const state of ['Current', 'Syncing'] as const)
  t.test(`the report tells whether a restarted copy was current: ${state}`, async (t) => {
    const { host, advance, changeRecord, read } = await startNode();
    host.device = undefined;
    await changeRecord({ primary: 'b', copies: [{ ...copyOf('a'), state }, copyOf('b')] });
    const report = await eventually('the copy is attached', async () => {
      await advance(1);
      const latest = reportOf(await read(), copyOf('a'));
      return latest.device && latest;
    });
    t.equal(report.wasCurrent, state === 'Current' || undefined);
  });

t.test('a primary grows without its outdated copy only once that copy is overdue', async (t) => {
  const grows = async (state: Copy['state'], annotations = {}) => {
    const peer = { ...copyOf('b'), state };
    return canGrowDevice({
      volume: { metadata: { annotations }, spec: {} },
      record: { copies: [copyOf('a'), peer], primary: 'a' },
      peer,
      copy: { device: { sizeBytes: async () => 4096 } },
      disk: { imageBytes: 8192 },
      status: { state: { connection: 'StandAlone' } },
    });
  };
  t.equal(await grows('Outdated'), false);
  t.equal(await grows('Outdated', { [overdueAnnotation]: 'bbbbbbbb' }), true);
  t.equal(await grows('New'), true);
});

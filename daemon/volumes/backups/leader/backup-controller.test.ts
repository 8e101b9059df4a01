import t from 'tap';
import { apiError } from '../../../apimachinery/api-error.ts';
import { formatTime } from '../../../apimachinery/time.ts';
import {
  configmaps,
  nodes,
  persistentvolumeclaims,
  persistentvolumes,
  pods,
} from '../../../apimachinery/types/resources.ts';
import { createSharedInformers } from '../../../client/shared-informers.ts';
import { FakeClient } from '../../../client/testing/fake-client.ts';
import { parseBackupConfig } from '../../../config/backup-config.ts';
import { silentLogger as logger } from '../../../controllers/testing/test-cluster.ts';
import { metrics } from '../../../lib/metrics/metrics.ts';
import { ManualClock } from '../../../lib/testing/manual-clock.ts';
import { localPathObject, volumeMissing } from '../../directories/rules/volume.ts';
import { backupSource, operationOf, outcomesAnnotation, outcomesOf } from '../../operations/rules/operation.ts';
import { changeVolume, finished, requestOperation, withOperation } from '../../operations/rules/operation-writes.ts';
import { ResticError } from '../restic/errors.ts';
import { readState, stateKey } from '../rules/backup-state.ts';
import { mustWaitForPrune } from '../rules/overdue-prune.ts';
import { BackupController } from './backup-controller.ts';
import { backupStatuses } from './backup-report.ts';
import { VolumeRepositoriesFailed } from './each-repository.ts';
import { backupsInUse } from './prune.ts';
import { withContents } from './volume-record.ts';

const [second, minute, hour, day] = [1000, 60_000, 3_600_000, 86_400_000];

/** A leader with a scripted repository. The test ends the backups. */
class Lab {
  timers = new ManualClock();
  offsetMs = 0;
  clock = {
    now: () => this.timers.now() + this.offsetMs,
    elapsed: () => this.timers.elapsed(),
    after: (ms, callback) => this.timers.after(ms, callback),
  };
  client = new FakeClient({ clock: this.clock });
  events = [];
  calls = [];
  repository;
  restoreTurns = [];
  restoreResult = {};
  /** By action: an error to throw, or a promise to wait for. */
  faults = {};

  constructor(t, volumes, text = 'schedule: 1h') {
    this.config = parseBackupConfig(`repository: /r\npassword: p\n${text}`);
    const ready = { conditions: [{ type: 'Ready', status: 'True' }] };
    for (const name of ['n1', 'n2']) this.client.seed(nodes, { metadata: { name }, status: ready });
    for (const [name, node] of Object.entries(volumes)) this.addVolume(name, node);
    t.teardown(() => this.stop());
  }

  addVolume(name, node, metadata = {}) {
    const [claim] = this.client.seed(persistentvolumeclaims, {
      metadata: { namespace: 'ns', name, ...metadata },
      spec: {},
    });
    const claimRef = { namespace: claim.metadata.namespace, name, uid: claim.metadata.uid };
    const volume = localPathObject({ volume: name, node, path: `/v/${name}_ns_${name}` }, { claimRef });
    this.client.seed(persistentvolumes, { ...volume, status: { phase: 'Bound' } });
  }

  async start(overrides = {}) {
    const act = async (name, signal, call = name) => {
      if (name !== 'readId') this.calls.push(call);
      const fault = this.faults[name];
      if (fault instanceof Error) throw fault;
      await Promise.race([fault, new Promise((_, reject) => signal.addEventListener('abort', reject))]);
    };
    const actions = {
      readId: async (signal) => {
        await act('readId', signal);
        if (this.repository === undefined) throw new ResticError('NoRepository', 'none');
        return this.repository;
      },
      create: async (signal) => {
        await act('create', signal);
        this.repository = `id-${this.calls.length}`;
      },
      saveSnapshot: (signal) => act('snapshot', signal),
      prune: (_, signal) => act('prune', signal),
      check: (part, signal) => act('check', signal, `check ${part}`),
      isKnownToAgents: async () => this.isKnownToAgents === true,
      testRestore: async (turn) => {
        this.restoreTurns.push(turn);
        if (this.restoreResult instanceof Error) throw this.restoreResult;
        return this.restoreResult;
      },
      ...overrides,
    };
    const { client, clock, config } = this;
    const informers = createSharedInformers(client, logger, { clock: new ManualClock() });
    this.informers = informers;
    const events = {
      event: (object, _, reason) => this.events.push(`${object.metadata?.name ?? object.name} ${reason}`),
    };
    this.controller = new BackupController({ config, actions, client, informers, events, clock, logger });
    await informers.start();
    await this.pass();
  }

  async stop() {
    await this.controller?.stop();
    await this.informers?.stop();
  }

  async changeLeader() {
    await this.stop();
    await this.start();
  }

  /** Lets time pass in one step, and then what that sets off. */
  async pass(ms = 0) {
    for (const step of [ms, 100, 100, 100, 100, 100]) {
      await this.client.settle();
      this.timers.advance(step);
    }
    await this.client.settle();
  }

  async running() {
    return (await this.client.list(persistentvolumes)).items.filter(operationOf).map(({ metadata }) => metadata.name);
  }

  async finish(name, result = {}) {
    await changeVolume(this.client, name, (volume) => {
      const done = finished(volume, { ...operationOf(volume), ...result });
      const [outcome, ...earlier] = outcomesOf(done);
      const finishedAt = formatTime(new Date(this.clock.now()));
      done.metadata.annotations[outcomesAnnotation] = JSON.stringify([{ ...outcome, finishedAt }, ...earlier]);
      return done;
    });
    await this.pass();
  }

  async finishAll() {
    const done = [];
    for (let [name] = await this.running(); name !== undefined; [name] = await this.running()) {
      done.push(name);
      await this.finish(name);
    }
    return done.sort();
  }

  async setStatus(resource, name, status) {
    await this.client.update(
      resource,
      { ...(await this.client.get(resource, { name })), status },
      { subresource: 'status' },
    );
    await this.pass();
  }

  problems() {
    const rows = backupStatuses(this.controller.report()).filter(({ state }) => state === 'unhealthy');
    return rows.map(({ name, message }) => `${name}: ${message}`).join('\n');
  }
}

async function startLab(t, volumes, text?) {
  const lab = new Lab(t, volumes, text);
  await lab.start();
  return lab;
}

t.test('a round backs up one volume at a time on each node, then saves the snapshot, prunes and checks', async (t) => {
  const lab = await startLab(t, { a: 'n1', b: 'n1', c: 'n2' });
  const [first, ...others] = await lab.running();
  t.same(others, ['c']);
  await lab.changeLeader();
  t.same(await lab.running(), [first, 'c'], 'a new leader goes on');
  t.same(lab.calls, ['create']);
  t.same(await lab.finishAll(), ['a', 'b', 'c']);
  t.same(lab.calls, ['create', 'snapshot', 'prune', 'check 1/10']);
  t.equal(lab.problems(), '');
  t.match(await metrics.metrics(), /last_success_timestamp_seconds{namespace="ns",persistentvolumeclaim="a"} 17672256/);

  lab.client.actions.length = 0;
  await lab.changeLeader();
  await lab.pass(59 * minute);
  t.same(lab.client.actions, [], 'nothing is written between rounds');
  await lab.pass(minute);
  t.same(await lab.finishAll(), ['a', 'b', 'c']);
  t.same(lab.calls.slice(4), ['snapshot', 'prune']);

  await lab.stop();
  lab.timers.advance(7 * day);
  await lab.start();
  t.same(await lab.finishAll(), ['a', 'b', 'c'], 'missed times are made up, once');
  t.same(lab.calls.slice(6), ['snapshot', 'prune', 'check 2/10']);
});

t.test('claims opt out, and a new one waits for the next round', async (t) => {
  const lab = new Lab(t, {});
  const ownerReferences = [{ apiVersion: 'v1', kind: 'Pod', name: 'p', uid: 'p', controller: true }];
  lab.addVolume('annotated', 'n1', { annotations: { 'balsa.io/backup': 'false' } });
  lab.addVolume('velero', 'n1', { labels: { 'velero.io/exclude-from-backup': 'true' } });
  lab.addVolume('cache', 'n1');
  lab.client.seed(pods, {
    metadata: { name: 'web', namespace: 'ns', annotations: { 'backup.velero.io/backup-volumes-excludes': 'tmp' } },
    spec: { volumes: [{ name: 'tmp', persistentVolumeClaim: { claimName: 'cache' } }] },
  });
  lab.addVolume('ephemeral', 'n1', { ownerReferences });
  lab.addVolume('opted-in', 'n1', { ownerReferences, labels: { 'balsa.io/backup': 'true' } });
  await lab.start();
  await lab.pass(minute);
  lab.addVolume('new', 'n2');
  t.same(await lab.finishAll(), ['opted-in']);
  await lab.pass(hour);
  t.same(await lab.finishAll(), ['new', 'opted-in']);
});

t.test('a failed backup is shown, holds up no other, and is retried with back-off', async (t) => {
  const lab = await startLab(t, { a: 'n1', b: 'n1' });
  const [bad] = await lab.running();
  await lab.finish(bad, { error: 'EIO' });
  t.equal((await lab.finishAll()).length, 1);
  t.ok(lab.calls.includes('snapshot'));
  await lab.pass(15 * second);
  await lab.finish(bad, { error: 'EIO' });
  await lab.changeLeader();
  t.equal(lab.problems(), `ns/${bad}: the backup failed: EIO`);
  t.match(await metrics.metrics(), `balsa_volume_backup_failed{namespace="ns",persistentvolumeclaim="${bad}"} 1`);
  await lab.pass(20 * second);
  t.same(await lab.running(), []);
  await requestOperation(lab.client, bad, { type: 'Backup', orderedBy: 'user' });
  await lab.finish(bad);
  t.equal(lab.problems(), '', "a user's backup clears it");
  await lab.pass(hour);
  await lab.finish((await lab.running())[0], { error: 'cancelled', isCancelled: true });
  t.equal((await lab.finishAll()).length, 1, 'a cancelled one is not repeated');
  t.equal(lab.problems(), '');
});

t.test('a dead node and a missing volume are reported, and backed up once they are back', async (t) => {
  const lab = new Lab(t, { missing: 'n1', good: 'n1', far: 'n2' });
  await lab.setStatus(nodes, 'n2', {});
  await lab.setStatus(persistentvolumes, 'missing', { phase: 'Bound', reason: volumeMissing });
  await lab.start();
  t.same(await lab.finishAll(), ['good']);
  t.ok(lab.calls.includes('snapshot'));
  t.match(lab.problems(), /^ns\/far: .*node n2 is not Ready\nns\/missing: .*is missing on node n1[^\n]*$/);
  await lab.pass(minute);
  t.same(lab.events.sort(), ['far BackupFailed', 'missing BackupFailed']);
  await lab.setStatus(nodes, 'n2', { conditions: [{ type: 'Ready', status: 'True' }] });
  await lab.setStatus(persistentvolumes, 'missing', { phase: 'Bound' });
  t.same(await lab.finishAll(), ['far', 'missing']);
  t.equal(lab.problems(), '');
});

t.test('a backup that hangs becomes overdue, and holds up nothing else', async (t) => {
  const lab = await startLab(t, { a: 'n1', b: 'n1' });
  const [hung] = await lab.running();
  await lab.pass(10 * minute);
  t.same(await lab.running(), ['a', 'b']);
  await lab.finish(hung === 'a' ? 'b' : 'a');
  t.ok(lab.calls.includes('snapshot'));
  t.equal(lab.problems(), '');
  await lab.pass(111 * minute);
  t.equal(lab.problems(), `ns/${hung}: the backup is overdue: the volume has no backup; it is being backed up`);
  await lab.pass(minute);
  t.same(lab.events, [`${hung} BackupOverdue`]);
  await lab.finishAll();
  t.equal(lab.problems(), '');
});

t.test('after a week without power, a backup has its usual time before it is overdue', async (t) => {
  const lab = await startLab(t, { a: 'n1' });
  await lab.finishAll();
  await lab.stop();
  lab.offsetMs += 7 * 24 * 60 * minute;
  await lab.start();

  await lab.pass(30 * minute);
  t.same(await lab.running(), ['a']);
  t.equal(lab.problems(), '');
  await lab.pass(31 * minute);
  t.match(lab.problems(), /^ns\/a: the backup is overdue/);
});

t.test("a namespace's slow or many backups keep other namespaces waiting for one turn", async (t) => {
  const start = async () => {
    const lab = new Lab(t, { a: 'n1', b: 'n1', c: 'n1' });
    lab.addVolume('0-other', 'n1', { namespace: 'other' });
    await lab.start();
    t.same(await lab.running(), ['c']);
    return lab;
  };
  const hooked = await start();
  await hooked.pass(30 * second);
  t.same(await hooked.running(), ['0-other', 'c'], 'one that waits for a hook');
  await hooked.finish('0-other');
  t.same(await hooked.running(), ['c'], 'its own namespace still waits');

  const endless = await start();
  for (let doneBytes = 1; doneBytes <= 30; doneBytes++) {
    if (doneBytes === 25) t.same(await endless.running(), ['c'], 'one that gets ahead keeps the node at first');
    await changeVolume(endless.client, 'c', (volume) =>
      withOperation(volume, { ...operationOf(volume), progress: { doneBytes, totalBytes: 2 ** 50 } }),
    );
    await endless.pass();
    await endless.pass(20 * second);
  }
  t.same(await endless.running(), ['0-other', 'c'], 'one that never ends');

  const many = await start();
  await many.finish('c');
  t.same(await many.running(), ['0-other'], 'namespaces take turns');
});

t.test("a user's backup holds up no scheduled one, and stands in for none", async (t) => {
  const lab = new Lab(t, { a: 'n1', b: 'n1' });
  await requestOperation(lab.client, 'a', { type: 'Backup', orderedBy: 'user' });
  await lab.start();
  t.same(await lab.running(), ['a', 'b']);
  t.same(await lab.finishAll(), ['a', 'a', 'b']);
});

t.test('pruning learns of restores, of claims that wait for one, and of last backups', async (t) => {
  const lab = await startLab(t, { a: 'n1' });
  const { id } = operationOf(await lab.client.get(persistentvolumes, { name: 'a' }));
  await lab.finish('a');
  await requestOperation(lab.client, 'a', { type: 'Restore', orderedBy: 'user', backup: 'in-place' });
  const spec = { dataSourceRef: { ...backupSource, name: 'new-claim' } };
  lab.client.seed(persistentvolumeclaims, { metadata: { namespace: 'ns', name: 'new' }, spec });
  const { beingRestored, lastOperations } = await backupsInUse(lab.client);
  t.same(beingRestored, ['new-claim', 'in-place']);
  t.ok(lastOperations.has(id));
});

t.test('a volume that cannot be written harms only itself', async (t) => {
  const lab = new Lab(t, { a: 'n1', b: 'n1', c: 'n1' });
  const allow = lab.client.react(({ verb, key }) => {
    if (verb === 'update' && key !== 'b' && key.length === 1) throw apiError('Forbidden', 'a webhook says no');
  });
  await lab.start();
  for (const _ of ['a', 'c']) await lab.pass(second);
  t.same(await lab.finishAll(), ['b']);
  await lab.pass(second);
  t.match(lab.problems(), /ns\/a: .*a webhook says no/);
  allow();
  await lab.pass(minute);
  t.same(await lab.finishAll(), ['a', 'c']);
  t.equal(lab.problems(), '');
});

t.test('a clock that jumps costs one round at most', async (t) => {
  const lab = await startLab(t, { a: 'n1' }, "schedule: 'TZ=UTC 0 * * * *'");
  await lab.finishAll();
  for (const [offsetMs, rounds] of [
    [-30 * second, 0],
    [3650 * day, 1],
    [0, 1],
    [-3650 * day, 1],
  ]) {
    lab.offsetMs = offsetMs;
    await lab.pass(30 * second);
    t.equal((await lab.finishAll()).length, rounds, `${offsetMs} ms`);
    t.equal(lab.problems(), '');
  }
  await lab.pass(hour);
  t.same(await lab.finishAll(), ['a']);
});

t.test('a repository that is gone is not created again without an order', async (t) => {
  const lab = await startLab(t, { a: 'n1' });
  await lab.finishAll();
  lab.repository = undefined;
  await lab.changeLeader();
  await lab.pass(hour);
  t.match(lab.problems(), /^repository: .* at \/r is gone: .*kubectl delete configmap [^\n]*$/);
  t.same(lab.events, ['a BackupFailed']);
  t.same(await lab.running(), []);
  t.equal(lab.calls.lastIndexOf('create'), 0);
  await lab.client.delete(configmaps, stateKey);
  await lab.pass(minute);
  t.equal(lab.calls.lastIndexOf('create'), 4);
  t.same(await lab.finishAll(), ['a']);
  t.equal(lab.problems(), '');
});

t.test('a repository that does not open is reported, and not created', async (t) => {
  const lab = new Lab(t, { a: 'n1' });
  lab.faults.readId = new Promise(() => {});
  await lab.start();
  t.match(backupStatuses(lab.controller.report()), [{ name: 'repository', state: 'starting' }]);
  await lab.pass(10 * second);
  t.match(lab.problems(), /has not answered yet/);
  lab.faults.readId = new ResticError('WrongPassword', 'wrong password');
  await lab.pass(2 * minute);
  await lab.pass(minute);
  t.equal(lab.problems(), 'repository: wrong password');
  lab.faults.readId = new ResticError('Failed', 'restic cat: the storage says hunter2');
  await lab.pass(minute);
  t.match(
    backupStatuses(lab.controller.report()),
    [{ name: 'repository', cause: /^the restic repository cannot be opened$/, message: 'the storage says hunter2' }],
    "the cause, which notifications carry, has none of restic's words",
  );
  lab.faults = {};
  lab.repository = 'theirs';
  await lab.pass(minute);
  t.same(await lab.finishAll(), ['a']);
  t.equal(lab.problems(), '');
  t.notOk(lab.calls.includes('create'));
});

t.test('a failed check stops pruning and no backup, until it passes', async (t) => {
  const lab = new Lab(t, { a: 'n1' });
  lab.faults.check = new ResticError('Failed', 'pack is damaged');
  await lab.start();
  await lab.finishAll();
  t.same(lab.events, ['balsa-volume-backups CheckFailed']);
  const { promise, resolve } = Promise.withResolvers<void>();
  lab.faults.check = promise;
  await lab.changeLeader();
  t.match(lab.problems(), /^check: .*pack is damaged$/);
  t.match(await metrics.metrics(), 'balsa_backup_task_failed{task="check"} 1');
  await lab.pass(hour);
  t.same(await lab.finishAll(), ['a']);
  t.same(lab.calls.slice(4), ['check 1/10', 'snapshot']);
  resolve();
  await lab.pass();
  t.equal(lab.calls.at(-1), 'prune');
  t.equal(lab.problems(), '');
});

t.test('pruning and the snapshot get their turns when rounds overlap, and backups wait for pruning', async (t) => {
  const lab = new Lab(t, { a: 'n1', b: 'n1' }, 'schedule: 1m');
  const { promise, resolve } = Promise.withResolvers<void>();
  lab.faults.prune = promise;
  await lab.start();
  await lab.pass(minute);
  const [first] = await lab.running();
  await lab.finish(first);
  t.same(
    lab.calls.filter((call) => !call.startsWith('check')),
    ['create', 'snapshot', 'prune'],
  );
  t.same(await lab.running(), []);
  resolve();
  await lab.pass();
  t.same(await lab.running(), [first === 'a' ? 'b' : 'a']);
});

t.test('a namespace that always has a backup running is reported, and has to wait for pruning', async (t) => {
  const lab = new Lab(t, { a: 'n1' }, 'schedule: 1m');
  const mustWait = async (namespace) => mustWaitForPrune(await readState(lab.client), lab.config.keep, namespace);
  await requestOperation(lab.client, 'a', { type: 'Backup', orderedBy: 'user' });
  await lab.start();
  await lab.pass(minute);
  t.notMatch(lab.problems(), /prune/);
  t.notOk(await mustWait('ns'));

  await lab.pass(minute);
  await lab.changeLeader();
  t.match(lab.problems(), /^prune: .* no turn in 3 backup runs: it waits for the backups of ns\/a\./);
  t.match(await metrics.metrics(), 'balsa_backup_task_failed{task="prune"} 1');
  t.same([await mustWait('ns'), await mustWait('other')], [true, false]);

  await lab.finishAll();
  t.ok(lab.calls.includes('prune'));
  t.equal(lab.problems(), '');
  t.notOk(await mustWait('ns'));
});

t.test('a prune that waits for a restore test or for locks is reported, also if leaders change', async (t) => {
  const lab = new Lab(t, {});
  lab.faults.prune = new ResticError('Locked', 'locked');
  const { promise, resolve } = Promise.withResolvers<void>();
  await lab.start({ testRestore: () => promise });
  for (const ms of [hour, hour]) await lab.pass(ms);
  t.match(lab.problems(), /^prune: .* no turn in 3 backup runs/);
  resolve({});
  await lab.changeLeader();
  t.match(lab.problems(), /^prune: .* no turn in 3 backup runs/);
});

t.test('a failed snapshot is shown and retried; a lock on pruning is no failure at first', async (t) => {
  const lab = new Lab(t, {});
  lab.faults = { snapshot: new Error('no space'), prune: new ResticError('Locked', 'locked') };
  await lab.start();
  t.match(lab.problems(), /^snapshot: [^\n]*no space$/);
  delete lab.faults.snapshot;
  await lab.pass(15 * second);
  t.equal(lab.problems(), '');
  for (let retry = 0; retry < 8; retry++) await lab.pass(hour);
  t.match(lab.problems(), /^prune: .*locked$/);
});

t.test('on an external etcd status says that there is no snapshot, and keep: all prunes nothing', async (t) => {
  const lab = new Lab(t, { a: 'n1' }, 'keep: all');
  await lab.start({ saveSnapshot: undefined });
  await lab.finishAll();
  t.same(lab.calls, ['create', 'check 1/10']);
  t.match(backupStatuses(lab.controller.report()), [{ name: 'snapshot', state: 'running', message: /etcdctl/ }]);
});

const usersOf = (name, claims) => ({
  metadata: { name, namespace: 'ns' },
  spec: {
    nodeName: 'n1',
    volumes: claims.map((claimName) => ({ name: claimName, persistentVolumeClaim: { claimName } })),
  },
});
const asking = (consistency) => ({ annotations: { 'balsa.io/backup-consistency': consistency } });

t.test('the claims that pods share are backed up together, unless one accepts a live copy', async (t) => {
  const lab = new Lab(t, { table: 'n1', log: 'n1', other: 'n1' });
  lab.addVolume('archive', 'n1', asking('Stopped'));
  lab.addVolume('media', 'n1', asking('live'));
  lab.client.seed(pods, usersOf('db', ['table', 'log', 'media']), usersOf('shipper', ['log', 'archive']));
  await lab.start();
  const turns = [];
  for (let names = await lab.running(); names.length > 0; names = await lab.running()) {
    const { group, stopsPods } = operationOf(await lab.client.get(persistentvolumes, { name: names[0] }));
    turns.push(`${names.sort()} ${group?.length} ${stopsPods}`);
    for (const name of names) await lab.finish(name);
  }
  t.same(turns.sort(), ['archive,log,table 3 true', 'media undefined undefined', 'other undefined undefined']);
});

t.test('status names a live copy and a claim that cannot be backed up, until their users accept that', async (t) => {
  const lab = new Lab(t, { db: 'n1' });
  const [nfs] = lab.client.seed(persistentvolumeclaims, {
    metadata: { namespace: 'ns', name: 'nfs' },
    spec: { volumeName: 'nfs' },
  });
  lab.client.seed(persistentvolumes, {
    metadata: { name: 'nfs' },
    spec: { claimRef: nfs.metadata },
    status: { phase: 'Bound' },
  });
  await lab.start();
  await changeVolume(lab.client, 'db', (volume) => finished(volume, operationOf(volume), 'backup', 'damaged'));
  await lab.changeLeader();
  t.match(backupStatuses(lab.controller.report()), [
    { name: 'inconsistent', message: /^ns.db: .*damaged/ },
    { name: 'not-backed-up', message: /^ns.nfs: .*local-path/ },
  ]);
  t.match(await metrics.metrics(), 'balsa_volume_backup_inconsistent{namespace="ns",persistentvolumeclaim="db"} 1');
  const annotate = (name, metadata) =>
    lab.client.patch(persistentvolumeclaims, { namespace: 'ns', name }, { metadata }, { type: 'merge' });
  await annotate('db', asking('Live'));
  await annotate('nfs', { annotations: { 'balsa.io/backup': 'false' } });
  await lab.pass();
  t.same(backupStatuses(lab.controller.report()), []);
});

t.test('an emptied volume stays in status after further backups and a change of leader', async (t) => {
  const lab = await startLab(t, { db: 'n1' });
  const lastFull = { id: '1a2b3c4d', operation: 'full' };
  await changeVolume(lab.client, 'db', (volume) => withContents(volume, { lastFull }));
  await lab.finishAll();
  t.same(lab.events, ['db VolumeEmptied']);
  await lab.pass(hour);
  t.same(await lab.finishAll(), ['db']);
  await lab.changeLeader();
  t.match(backupStatuses(lab.controller.report()), [{ name: 'ns/db/contents', message: /--backup 1a2b3c4d/ }]);
  t.ok((await backupsInUse(lab.client)).lastOperations.has('full'), 'pruning keeps that backup');
});

const messageOf = (lab, row) => backupStatuses(lab.controller.report()).find(({ name }) => name === row)?.message;

t.test('a restore is tested after each run until a volume has been restored, and then each week', async (t) => {
  const lab = await startLab(t, {});
  t.same([lab.restoreTurns, messageOf(lab, 'restore')], [[0], undefined], 'with no backup, nothing is proved');
  lab.restoreResult = { restored: { backup: '1a2b3c4d', claim: 'ns/a' } };
  await lab.pass(hour);
  await lab.pass();
  t.match(messageOf(lab, 'restore'), /^a restore was last proved at \S+Z, with backup 1a2b3c4d of ns.a$/);
  await lab.pass(day);
  await lab.pass();
  t.same(lab.restoreTurns, [0, 1]);
  lab.restoreResult = new Error('a pack is missing');
  await lab.pass(7 * day);
  await lab.pass();
  t.match(messageOf(lab, 'restore'), /could not be restored .*: a pack is missing$/);
  t.ok(lab.events.includes(`${stateKey.name} RestoreTestFailed`));
});

t.test("a damaged repository of one volume stops only that volume's pruning", async (t) => {
  const lab = new Lab(t, {});
  const spared = [];
  lab.faults.check = new VolumeRepositoriesFailed(new Map([['volume-a', new Error('a pack is missing')]]));
  await lab.start({ prune: async (_keep, _signal, damaged) => void spared.push(damaged) });
  for (const ms of [hour, 0, 0]) await lab.pass(ms);
  t.match(messageOf(lab, 'check'), /in volume-a: a pack is missing/);
  t.same(spared.at(-1), ['volume-a']);
});

t.test('a password that agents have had is reported until the repository is another', async (t) => {
  const lab = new Lab(t, {});
  lab.isKnownToAgents = true;
  await lab.start();
  lab.isKnownToAgents = false;
  await lab.changeLeader();
  t.match(messageOf(lab, 'password'), /set a new repository with a new password/);
  lab.repository = 'another';
  await lab.changeLeader();
  t.equal(messageOf(lab, 'password'), undefined);
});

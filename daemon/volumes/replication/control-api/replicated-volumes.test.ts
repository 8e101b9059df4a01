// The commands on replicated volumes, with the real API and leader. The nodes finish every job at once, unless a test holds it.
import t from 'tap';
import { ConvertRequest, CopyRequest } from '../../../../proto/generated/balsa/control/v1/volumes.ts';
import { persistentvolumes, pods } from '../../../apimachinery/types/resources.ts';
import { createSharedInformers } from '../../../client/shared-informers.ts';
import { systemClock } from '../../../lib/clock.ts';
import { createLogger } from '../../../lib/logger.ts';
import { eventually } from '../../../lib/testing/eventually.ts';
import { generationOf, localPathOf } from '../../directories/rules/volume.ts';
import { setReplicas } from '../../operations/control-api/convert.ts';
import { requestMoves } from '../../operations/control-api/move.ts';
import { cancelOperation } from '../../operations/control-api/operations.ts';
import { startVolumeApi } from '../../operations/control-api/testing/objects.ts';
import { VolumeOperationController } from '../../operations/leader/operation-controller.ts';
import type { StepAction } from '../../operations/leader/step-context.ts';
import { blockingOperationOf, operationOf, outcomesOf } from '../../operations/rules/operation.ts';
import { changeVolume, requestOperation } from '../../operations/rules/operation-writes.ts';
import { withoutRememberedOperation } from '../../operations/rules/remembered-operations.ts';
import { repointed } from '../leader/repoint.ts';
import { withReplacedCopiesDeleted } from '../rules/operations.ts';
import { pointedAtPrimary } from '../rules/primary.ts';
import { type CopyState, type Replication, replicationOf, withReplication } from '../rules/record.ts';
import { copyReportPrefix } from '../rules/report.ts';
import { afterTransition } from '../rules/transitions.ts';
import { discardCopy, useCopy } from './copies.ts';

const caller = { name: 'system:apiserver', groups: ['system:masters'] };
const { client, addNode, addClaim, addPod } = await startVolumeApi(t, caller);
const namespace = 'default';
await Promise.all([
  addNode('a'),
  addNode('down', { ready: 'False' }),
  addNode('plain', { drbd: 'install the module' }),
]);

/** Jobs are named as in "pvc-db install". */
const heldJobs = new Set<string>();
const startedJobs = new Set<string>();
const logger = createLogger('test', 'silent');
const informers = createSharedInformers(client, logger);
const fill: StepAction = async ({ runJob, operation }) => void (await runJob(operation.target.node, 'receive'));
const controller = new VolumeOperationController({
  client,
  informers,
  clock: systemClock,
  logger,
  events: { event() {} },
  dataSteps: { 'Move/Fill': fill, 'Move/Sync': fill, 'Convert/Fill': fill, 'Convert/Sync': fill, 'Restore/Fill': fill },
  kubelets: {
    async poll(_node: string, { job, volume }: { job: string; volume: string }) {
      startedJobs.add(`${volume} ${job}`);
      return { state: heldJobs.has(`${volume} ${job}`) ? 'Running' : 'Done' };
    },
  } as never,
});
await informers.start();
t.teardown(async () => {
  await controller.stop();
  await informers.stop();
});

const read = (claim: string) => client.get(persistentvolumes, { name: `pvc-${claim}` });
const recordOf = async (claim: string) => replicationOf(await read(claim))!;
const placeOf = (claim: string, node: string) => ({ node, path: `/${node}/pvc-${claim}_default_${claim}` });
const idOn = (node: string) => node[0]!.repeat(8);
const started = (job: string) => eventually(job, async () => startedJobs.has(job));

async function changeRecord(claim: string, change: (record: Replication) => Replication | undefined) {
  await changeVolume(client, `pvc-${claim}`, (volume) => withReplication(volume, change(replicationOf(volume)!)!));
  await changeVolume(client, `pvc-${claim}`, pointedAtPrimary);
}

const device = { role: 'Secondary', disk: 'UpToDate', connection: 'Connecting' };

function report(claim: string, node: string, fields: object = {}) {
  const annotations = { [copyReportPrefix + idOn(node)]: JSON.stringify({ device, decisionsOnDisk: 5, ...fields }) };
  return client.patch(persistentvolumes, { name: `pvc-${claim}` }, { metadata: { annotations } }, { type: 'merge' });
}

/** The first node has the primary. */
async function addReplicated(claim: string, states: Record<string, CopyState> = { a: 'Current', b: 'Current' }) {
  await addClaim(claim);
  const copies = Object.entries(states).map(([node, state]) => ({
    ...placeOf(claim, node),
    id: idOn(node),
    state,
    decisions: 0,
  }));
  await changeRecord(claim, () => ({ copies, primary: copies[0]!.node }));
  for (const { node } of copies) await report(claim, node);
}

async function copiesOf(claim: string): Promise<string> {
  const { copies, formerCopies = [] } = await recordOf(claim);
  return [...copies, ...formerCopies]
    .map((copy) => `${copy.node}:${'state' in copy ? copy.state : copy.fate}`)
    .join(' ');
}

async function errorAtEnd(claim: string) {
  await eventually('the end', async () => operationOf(await read(claim)) === undefined);
  return outcomesOf(await read(claim))[0]!.error;
}

const convert = (claim: string, replicas: number) =>
  setReplicas(client, caller, { conversion: ConvertRequest.create({ claim }), replicas });
const move = (claim: string, node: string) => requestMoves(client, caller, [{ namespace, claim }], node);
const restore = (claim: string, fields = {}) =>
  requestOperation(client, `pvc-${claim}`, { type: 'Restore', orderedBy: 'test', ...fields });

async function decide(method: typeof useCopy, claim: string, node: string, fields: Partial<CopyRequest> = {}) {
  const request = CopyRequest.create({ claim, node, ...fields });
  const { losses } = await method(client, caller, { ...request, dryRun: true });
  await method(client, caller, { ...request, acceptedLosses: losses, ...fields });
  return losses;
}

t.test('a conversion replicates all claims of a pod, and another takes that back', async (t) => {
  for (const claim of ['db', 'wal']) await addClaim(claim);
  await addPod('db', ['db', 'wal'], { terminationGracePeriodSeconds: 0 });
  await t.rejects(convert('db', 2), /needs two nodes.*install the module/);
  await t.rejects(convert('db', 3), /1 or 2/);
  await Promise.all([addNode('b'), addNode('c')]);

  await convert('db', 2);
  for (const claim of ['db', 'wal']) t.same([await errorAtEnd(claim), await copiesOf(claim)], [undefined, 'a:Seed']);
  t.same((await convert('db', 2)).conversions, []);

  await addReplicated('back');
  await convert('back', 1);
  t.same([await errorAtEnd('back'), await copiesOf('back')], [undefined, 'a:Delete b:Delete']);
});

t.test('replaced copies are deleted only once the target has checked the new files', async (t) => {
  await addReplicated('moved');
  await t.rejects(move('moved', 'plain'), /install the module/);
  heldJobs.add('pvc-moved finish');
  const [operation] = await move('moved', 'c');
  await started('pvc-moved finish');
  t.equal(await copiesOf('moved'), 'c:Seed a:Keep b:Keep');
  const remembered = withoutRememberedOperation(await read('moved'));
  t.equal(withReplacedCopiesDeleted(remembered, operation!), undefined, 'a restored store deletes none');

  heldJobs.clear();
  t.same([await errorAtEnd('moved'), await copiesOf('moved')], [undefined, 'c:Seed a:Delete b:Delete']);
});

t.test('a recovery keeps the lost copies', async (t) => {
  await addReplicated('lost', { down: 'Current', b: 'Outdated' });
  await restore('lost', { isRecovery: true, target: { ...placeOf('lost', 'c'), volume: 'pvc-lost' } });
  t.same([await errorAtEnd('lost'), await copiesOf('lost')], [undefined, 'c:Seed down:Keep b:Keep']);
});

t.test('without a current copy, a volume can be restored, but not copied', async (t) => {
  await addReplicated('doubted');
  await changeVolume(client, 'pvc-doubted', withoutRememberedOperation);
  await t.rejects(convert('doubted', 1), /node a is Unconfirmed/);
  await t.rejects(move('doubted', 'c'), /node a is Unconfirmed/);
  await t.rejects(move('doubted', 'b'), /node b is Unconfirmed/);
  await restore('doubted');
  t.same([await errorAtEnd('doubted'), await copiesOf('doubted')], [undefined, 'a:Seed a:Delete b:Delete']);
});

for (const job of ['receive', 'fence', 'install'])
  t.test(`a failover during the job ${job} fails a conversion`, async (t) => {
    const claim = job;
    await addReplicated(claim);
    heldJobs.add(`pvc-${claim} ${job}`).add(`pvc-${claim} undo`);
    await convert(claim, 1);
    await started(`pvc-${claim} ${job}`);
    const requested: Replication = { ...(await recordOf(claim)), request: { type: 'Failover', to: 'b' } };
    const won = afterTransition(requested, 'b', 'outdatePeer')!;
    await changeVolume(client, `pvc-${claim}`, (volume) => withReplication(volume, won));
    await started(`pvc-${claim} undo`);
    const holdsPods = blockingOperationOf(repointed(await read(claim))) !== undefined;
    t.equal(holdsPods, job === 'install', 'pods wait for the old node only if it may have installed files');

    heldJobs.clear();
    t.match(await errorAtEnd(claim), /changed to its copy on node b/);
    t.equal(await copiesOf(claim), 'a:Outdated b:Current');
  });

t.test('a user can leave a lost node that has an operation to undo', async (t) => {
  await addReplicated('stranded', { down: 'Current', b: 'Current' });
  heldJobs.add('pvc-stranded install').add('pvc-stranded undo');
  await restore('stranded');
  await started('pvc-stranded install');
  await t.rejects(decide(useCopy, 'stranded', 'b'), /is being restored/);
  await cancelOperation(client, caller, { namespace, claim: 'stranded', id: '' });
  await decide(useCopy, 'stranded', 'b');
  t.equal(localPathOf(repointed(await read('stranded')))?.node, 'b');
});

t.test("a move to the standby's node is a switch, together with the pod's ordinary claim", async (t) => {
  await Promise.all([addReplicated('switched'), addClaim('copied')]);
  await addPod('both', ['switched', 'copied'], { terminationGracePeriodSeconds: 0 });
  await move('switched', 'b');
  await eventually('the request', async () => (await recordOf('switched')).request?.to === 'b');
  t.same((await client.list(pods)).items, []);
  await changeRecord('switched', (record) => afterTransition(record, 'a', 'handOver'));

  for (const claim of ['switched', 'copied'])
    t.same([await errorAtEnd(claim), localPathOf(await read(claim))?.node], [undefined, 'b']);
  t.same([await copiesOf('switched'), generationOf(await read('switched'))], ['a:Current b:Current', 0]);
  t.notMatch([...startedJobs].join(), 'pvc-switched');

  await move('switched', 'a');
  await eventually('the request', async () => (await recordOf('switched')).request?.to === 'a');
  await cancelOperation(client, caller, { namespace, claim: 'switched', id: '' });
  t.match(await errorAtEnd('switched'), /cancelled/);
  t.equal((await recordOf('switched')).request, undefined);
});

t.test('a user takes an outdated copy only if it is whole, and only with the losses that were shown', async (t) => {
  await addReplicated('old', { down: 'Current', b: 'Outdated' });
  await t.rejects(
    useCopy(client, { name: 'someone', groups: [] }, CopyRequest.create({ claim: 'old' })),
    /cannot update/,
  );
  await t.rejects(decide(useCopy, 'old', 'down'), /not Ready/);
  await t.rejects(decide(useCopy, 'old', 'c'), /no copy on node c/);
  await t.rejects(decide(useCopy, 'old', 'b', { acceptedLosses: [] }), /changed meanwhile/);
  await t.rejects(decide(useCopy, 'old', 'b', { unlisted: true }), /leave out --unlisted/);
  await report('old', 'b', { device: { ...device, disk: 'Inconsistent' } });
  await t.rejects(decide(useCopy, 'old', 'b'), /partly synced/);
  await report('old', 'b', { device: undefined });
  await t.rejects(decide(useCopy, 'old', 'b'), /cannot be read/);

  await report('old', 'b');
  t.match(await decide(useCopy, 'old', 'b'), [/loses every write/, /node down .* is kept/, /power it off/]);
  t.same([await copiesOf('old'), (await recordOf('old')).copies[0]?.decisions], ['b:Current down:Keep', 5]);
});

t.test('a choice between differing copies can be taken back, until the kept copy is discarded', async (t) => {
  await addReplicated('differs');
  await t.rejects(decide(useCopy, 'differs', 'b'), /node a is current/);
  await t.rejects(decide(discardCopy, 'differs', 'b'), /no kept copy/);
  await report('differs', 'a', { verified: { differingBytes: 4096 } });
  await decide(useCopy, 'differs', 'b');
  await report('differs', 'a', { device: undefined, isInconsistent: false });
  await decide(useCopy, 'differs', 'a');
  await t.rejects(decide(discardCopy, 'differs', 'b'), /no working copy/);

  await report('differs', 'a');
  await decide(discardCopy, 'differs', 'b');
  t.equal(await copiesOf('differs'), 'a:Current b:Delete');
  await t.rejects(decide(useCopy, 'differs', 'b'), /no copy on node b/);
});

t.test('a copy that a restored store does not list becomes the seed', async (t) => {
  await addReplicated('unlisted', { a: 'Unconfirmed', b: 'Unconfirmed' });
  await report('unlisted', 'b', { device: undefined, decisionsOnDisk: undefined });
  await t.rejects(decide(useCopy, 'unlisted', 'c', { unlisted: true }), /reports no files/);
  await decide(useCopy, 'unlisted', 'b', { unlisted: true });
  t.equal(await copiesOf('unlisted'), 'b:Seed a:Keep b:Keep');
  const volume = await read('unlisted');
  t.equal(replicationOf(volume)?.copies[0]?.takesUnlisted, true);
  t.equal(replicationOf(withoutRememberedOperation(volume))?.copies[0]?.takesUnlisted, undefined);

  await addClaim('ordinary');
  await t.rejects(decide(useCopy, 'ordinary', 'a', { unlisted: true }), /not missing/);
});

import t, { type Test } from 'tap';
import { node, pod } from '../../../apimachinery/testing/objects.ts';
import { nodes, persistentvolumes, poddisruptionbudgets, pods } from '../../../apimachinery/types/resources.ts';
import { createSharedInformers } from '../../../client/shared-informers.ts';
import { createLogger } from '../../../lib/logger.ts';
import { eventually } from '../../../lib/testing/eventually.ts';
import { ManualClock } from '../../../lib/testing/manual-clock.ts';
import { generationOf, localPathObject, localPathOf } from '../../directories/rules/volume.ts';
import { startVolumeApi } from '../control-api/testing/objects.ts';
import { blockingOperationOf, operationOf, outcomesOf } from '../rules/operation.ts';
import { changeVolume, failed, requestOperation, withOperation } from '../rules/operation-writes.ts';
import { cloneSteps } from './copy/clone-steps.ts';
import { VolumeOperationController } from './operation-controller.ts';

const { server, client } = await startVolumeApi(t);
const logger = createLogger('test', 'silent');
const place = (volume: string, node: string) => ({ volume, node, path: `/${node}/${volume}_default_${volume}` });
const read = (name: string) => client.get(persistentvolumes, { name });

async function boundVolume(name: string) {
  const claimRef = { namespace: 'default', name, uid: name };
  const spec = { capacity: { storage: '1' }, accessModes: ['ReadWriteOnce'], claimRef };
  await client.create(persistentvolumes, localPathObject(place(name, 'a'), spec, 'local'));
  await setPhase(name, 'Bound');
}

const asStatus = { type: 'merge', subresource: 'status' } as const;
const setPhase = (name: string, phase: string) =>
  client.patch(persistentvolumes, { name }, { status: { phase } }, asStatus);

function setReadiness(name: string, status: string) {
  const running = { phase: 'Running', conditions: [{ type: 'Ready', status }] };
  return client.patch(pods, { namespace: 'default', name }, { status: running }, asStatus);
}

const move = (name: string, more = {}) =>
  requestOperation(client, name, { type: 'Move', orderedBy: 'test', target: place(name, 'b'), ...more });

async function user(name: string, isOwned: boolean) {
  const volumes = [{ name: 'data', persistentVolumeClaim: { claimName: name } }];
  const object = pod(name, { nodeName: 'a', terminationGracePeriodSeconds: 0, volumes });
  const owner = { apiVersion: 'apps/v1', kind: 'StatefulSet', name, uid: name, controller: true };
  if (isOwned) object.metadata.ownerReferences = [owner];
  await client.create(pods, object);
}

const note = 'a note of the first step';

/** A leader whose nodes do every job at once, unless `answer` says otherwise. */
async function lead(t: Test, answer: (call: string, volume: string) => object | undefined = () => undefined) {
  const [calls, clock] = [[] as string[], new ManualClock()];
  const informers = createSharedInformers(client, logger);
  const copy = async ({ runJob, operation }) => void (await runJob(operation.target.node, operation.step));
  const controller = new VolumeOperationController({
    client,
    informers,
    clock,
    logger,
    events: { event() {} },
    dataSteps: { 'Move/Fill': (context) => copy(context).then(() => note), 'Move/Sync': copy, 'Restore/Fill': copy },
    kubelets: {
      async poll(node, { job, volume }) {
        if (!calls.includes(`${node}:${job}`)) calls.push(`${node}:${job}`);
        return answer(`${node}:${job}`, volume) ?? { state: 'Done' };
      },
    },
  });
  await informers.start();
  const stop = () => controller.stop().then(() => informers.stop());
  t.teardown(stop);
  return {
    calls,
    stop,
    /** `stepMs`: how far the clock goes with each poll. */
    async outcome(name: string, stepMs = 0) {
      await eventually('the end', async () => {
        clock.advance(stepMs);
        return operationOf(await read(name)) === undefined;
      });
      return outcomesOf(await read(name))[0];
    },
  };
}

const at = (name: string, step: string) => eventually(step, async () => operationOf(await read(name))?.step === step);
const running = { state: 'Running' };
const down = () => {
  throw new Error('down');
};

await t.test('a move stops the pods, commits in one write, and only then removes the source', async (t) => {
  await boundVolume('moved');
  await user('moved', true);
  const first = await lead(t, (call) => (call === 'b:Sync' ? running : undefined));
  await move('moved');
  await at('moved', 'Sync');
  t.ok(blockingOperationOf(await read('moved')));
  t.same((await client.list(pods)).items, []);
  await t.rejects(move('moved', { target: place('moved', 'c') }), /is being moved/);
  await first.stop();
  const next = await lead(t);
  t.match(await next.outcome('moved'), { error: undefined, message: note });
  t.same(first.calls.slice(0, 2), ['b:Fill', 'a:fence']);
  t.same(next.calls, ['b:Sync', 'b:install', 'b:finish', 'a:remove-source']);
  t.same([localPathOf(await read('moved')), generationOf(await read('moved'))], [place('moved', 'b'), 2]);
  const back = (volume) => ({ ...volume, spec: localPathObject(place('moved', 'a'), volume.spec, 'local').spec });
  await t.rejects(changeVolume(client, 'moved', back), /immutable/, 'no other write changes the place');
});

/** What fails, the outcome's error and message, and the last job. */
const failures = {
  'the copy': [(call) => call === 'b:Sync' && { state: 'Failed', error: 'full' }, /on node b: full/, '', 'b:undo'],
  'the target': [(call) => call.startsWith('b:') && call !== 'b:Fill' && down(), /down/, /left behind/, 'b:undo'],
  'the source': [(call) => call.startsWith('a:') && down(), /down/, /copy is kept in \/b\//, 'a:check-source'],
};

for (const [what, [answer, error, message, lastJob]] of Object.entries(failures))
  await t.test(`the volume stays where it is when ${what} fails`, async (t) => {
    const name = what.replace(' ', '-');
    await boundVolume(name);
    const { calls, outcome } = await lead(t, (call) => answer(call) || undefined);
    await move(name);
    t.match({ message: '', ...(await outcome(name, 60_000)) }, { error, message });
    t.same([calls.at(-1), localPathOf(await read(name)).node], [lastJob, 'a']);
  });

await t.test('the source is kept if the target has lost the new files', async (t) => {
  await boundVolume('lost');
  const { calls, outcome } = await lead(t, (call) => (call === 'b:finish' ? { state: 'Failed' } : undefined));
  await move('lost');
  t.match((await outcome('lost')).message, /left behind/);
  t.notOk(calls.includes('a:remove-source'));
});

await t.test('a cancellation, or the deletion of the claim, ends the job in flight', async (t) => {
  const cancel = (name) => changeVolume(client, name, (now) => withOperation(now, failed(operationOf(now), 'enough')));
  const asked = new Set();
  const { outcome } = await lead(t, (call, volume) => (call === 'b:Fill' ? asked.add(volume) && running : undefined));
  for (const [name, end, error] of [
    ['cancelled', cancel, /enough/],
    ['released', (name) => setPhase(name, 'Released'), /claim was deleted/],
  ]) {
    await boundVolume(name);
    await move(name);
    await eventually('the job', () => asked.has(name));
    await end(name);
    t.match(await outcome(name), { error });
  }
});

await t.test('volumes of one pod move together or not at all', async (t) => {
  const group = ['data', 'wal'];
  const fails = (call, volume) => (`${volume} ${call}` === 'wal b:install' ? { state: 'Failed' } : undefined);
  const { outcome } = await lead(t, fails);
  for (const name of group) await boundVolume(name);
  for (const name of group) await move(name, { id: 'both', group });
  for (const name of group) {
    t.ok((await outcome(name, 100)).error);
    t.equal(localPathOf(await read(name)).node, 'a');
  }
});

await t.test('a pod without a controller, or one that its budget protects, keeps running', async (t) => {
  const { outcome } = await lead(t);
  for (const name of ['bare', 'protected']) await boundVolume(name);
  await user('bare', false);
  await move('bare');
  t.match((await outcome('bare')).error, /no controller would create pod default\/bare/);
  await user('protected', true);
  await setReadiness('protected', 'True');
  const budget = { metadata: { namespace: 'default', name: 'all' }, spec: { maxUnavailable: 0, selector: {} } };
  await client.create(poddisruptionbudgets, budget);
  await move('protected');
  t.match((await outcome('protected', 60_000)).error, /PodDisruptionBudget/);
  t.equal((await client.list(pods)).items.length, 2);
});

await t.test('a clone does not follow its original to another namespace', async (t) => {
  await boundVolume('rebound');
  const volume = { spec: { claimRef: { namespace: 'other' } } };
  const operation = { source: place('rebound', 'a'), target: place('clone', 'a') };
  await t.rejects(cloneSteps['Clone/Fill']({ client, volume, operation }), /the claim to clone has been deleted/);
});

await t.test('a node reads a volume only while it takes part, and cannot write an order', async (t) => {
  const kubelet = server.api.clientFor({ name: 'system:node:b', groups: ['system:nodes'] });
  await boundVolume('private');
  await t.rejects(kubelet.get(persistentvolumes, { name: 'private' }), { code: 403 });
  await move('private');
  await eventually('the read', () => kubelet.get(persistentvolumes, { name: 'private' }));
  const { annotations } = (await read('private')).metadata;
  await t.rejects(kubelet.patch(persistentvolumes, { name: 'moved' }, { metadata: { annotations } }, asStatus), {
    code: 403,
  });
});

await t.test('a node that was given up keeps its volume only if it answers', async (t) => {
  await boundVolume('given-up');
  await user('given-up', false);
  await client.create(nodes, node('a'));
  let source = () => ({ state: 'Failed', error: 'has the volume' });
  const { outcome } = await lead(t, (call, volume) =>
    volume === 'given-up' && call.startsWith('a:') ? source() : undefined,
  );
  const recover = () => move('given-up', { type: 'Restore', isRecovery: true });
  const hasPod = async () => (await client.list(pods)).items.some(({ metadata }) => metadata.name === 'given-up');
  await recover();
  t.match(await outcome('given-up'), { error: /has the volume/ });
  t.same([localPathOf(await read('given-up')).node, await hasPod()], ['a', true]);
  source = down;
  await recover();
  await eventually('the node is asked', async () => operationOf(await read('given-up'))?.waitingFor);
  await client.delete(nodes, { name: 'a' });
  t.notOk((await outcome('given-up', 500)).error);
  t.same([localPathOf(await read('given-up')).node, await hasPod()], ['b', false]);
});

await t.test("a restore stops a broken application's pod, whatever its budget says", async (t) => {
  const { outcome } = await lead(t);
  await boundVolume('broken');
  await user('broken', true);
  await setReadiness('broken', 'False');
  await requestOperation(client, 'broken', { type: 'Restore', orderedBy: 'test', backup: 'backup' });
  t.equal((await outcome('broken', 60_000)).error, undefined);
});

/** Requests the restore of three volumes as a group. The first volume has a pod. */
async function restoreGroup(id: string): Promise<string[]> {
  const group = [1, 2, 3].map((number) => `${id}-${number}`);
  for (const name of group) await boundVolume(name);
  await user(group[0], true);
  for (const name of group) await requestOperation(client, name, { type: 'Restore', orderedBy: 'test', id, group });
  return group;
}

const amend = (name: string, fields: object) =>
  changeVolume(client, name, (now) => withOperation(now, { ...operationOf(now), ...fields }));
const areCommitted = (group: string[]) => Promise.all(group.map(async (name) => generationOf(await read(name)) === 2));

await t.test('a group stops no pod while one volume is being filled, and a cancellation ends all', async (t) => {
  const group = await restoreGroup('slow');
  const { outcome } = await lead(t, (call, volume) => (`${volume} ${call}` === 'slow-3 a:Fill' ? running : undefined));
  await at('slow-1', 'Stop');
  await at('slow-2', 'Stop');
  await amend('slow-2', { step: 'Undo', error: 'enough' });
  for (const name of group) t.match((await outcome(name, 100)).error, /enough/);
  await t.resolves(client.get(pods, { namespace: 'default', name: 'slow-1' }));
});

for (const job of ['Fill', 'fence', 'install'])
  for (const index of [0, 2])
    for (const state of ['Done', 'Failed'])
      await t.test(`a group ends alike if the next leader finds ${job} of volume ${index} ${state}`, async (t) => {
        const group = await restoreGroup(`${job}-${index}-${state}`.toLowerCase());
        const isJob = (call: string, volume: string): boolean => call === `a:${job}` && volume === group[index];
        let hasBegun = false;
        const first = await lead(t, (call, volume) => {
          hasBegun ||= isJob(call, volume);
          return isJob(call, volume) ? running : undefined;
        });
        await eventually('the job', () => hasBegun);
        await at(group[1], job === 'Fill' ? 'Stop' : 'Commit');
        await first.stop();
        t.ok(blockingOperationOf(await read(group[1])), 'a volume that is ahead keeps new pods waiting');

        const next = await lead(t, (call, volume) => (isJob(call, volume) ? { state } : undefined));
        for (const name of group) await next.outcome(name, 100);
        t.same(await areCommitted(group), Array(3).fill(state === 'Done'));
      });

await t.test("once a group's first volume has committed, the deletion of one claim undoes no other", async (t) => {
  const group = await restoreGroup('decided');
  for (const name of group) await amend(name, { step: 'Commit' });
  await amend(group[0], { step: 'CleanUp' });
  await amend(group[1], { step: 'Undo', error: 'its claim was deleted' });
  const { outcome } = await lead(t);
  t.equal((await outcome(group[2], 100)).error, undefined);
});

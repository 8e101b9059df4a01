import { createHash } from 'node:crypto';
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { apiError } from '../apimachinery/api-error.ts';
import { pod } from '../apimachinery/testing/objects.ts';
import {
  configmaps,
  endpointslices,
  networkpolicies,
  nodes,
  persistentvolumeclaims,
  persistentvolumes,
  pods,
  secrets,
  services,
} from '../apimachinery/types/resources.ts';
import { createSharedInformers } from '../client/shared-informers.ts';
import { FakeClient } from '../client/testing/fake-client.ts';
import { CheckpointFiles, hasCheckpoint } from '../data-directory/checkpoint-files.ts';
import { markRemoved } from '../data-directory/left-cluster.ts';
import { createLogger } from '../lib/logger.ts';
import { ManualClock } from '../lib/testing/manual-clock.ts';
import { isBehind } from './behind-marker.ts';
import { openCheckpoint } from './checkpoint-client.ts';
import { fallbackClient } from './fallback-client.ts';
import { recordingClient } from './recording-client.ts';
import { CheckpointWriter } from './writer.ts';

const logger = createLogger('test', 'silent');
const ownPods = { fieldSelector: 'spec.nodeName=edge' };
const named = (name) => ({ namespace: 'default', name });
const ready = (status) => [{ type: 'Ready', status }];
const runningPod = (name, spec = {}, status = {}) =>
  pod(
    'p',
    { nodeName: 'edge', ...spec },
    { ...named(name), uid: name },
    { phase: 'Running', containerStatuses: [], podIP: '10.0.0.2', podIPs: [{ ip: '10.0.0.2' }], ...status },
  );
const withSecret = (name) => ({ containers: [{ name: 'main', envFrom: [{ secretRef: { name } }] }] });
const namesOf = ({ items }) => items.map(({ metadata }) => metadata.name).sort();

/** An API with the node `edge`, and that node's disk. */
function world(t) {
  const root = t.testdir({ data: {}, run: {} });
  const [dataDir, runDir] = [join(root, 'data'), join(root, 'run')];
  const directory = join(dataDir, 'checkpoint');
  const api = new FakeClient();
  api.seed(nodes, { metadata: { name: 'edge' }, spec: {} });
  return {
    api,
    dataDir,
    runDir,
    directory,
    open: () => openCheckpoint(dataDir, 'edge'),
    /** Changes whenever a file is written. */
    disk: () => readdirSync(directory).map((name) => readFileSync(join(directory, name), 'hex')),
    /** One run of balsad. */
    async run({ start = true } = {}) {
      const clock = new ManualClock();
      const stopping = new AbortController();
      const options = { dataDir, runDir, nodeName: 'edge', signal: stopping.signal, logger, clock };
      const writer = new CheckpointWriter({ ...options, client: () => client });
      const client = recordingClient(api, writer);
      if (start) writer.start();
      const informers = createSharedInformers(client, logger);
      informers.informer(pods, ownPods);
      for (const resource of [pods, nodes, services, endpointslices, networkpolicies]) informers.informer(resource);
      await informers.start();
      const stop = async () => {
        stopping.abort();
        await informers.stop();
        await writer.stop();
      };
      t.teardown(stop);
      /** One round for the informers, one for what pods refer to, one for the volumes of claims. */
      const save = async () => {
        for (let round = 0; round < 3; round++) {
          await api.settle();
          await writer.flush();
        }
      };
      await save();
      return { writer, client, clock, save, stop };
    },
  };
}

t.test('it holds what pods need, unreadable without the key, until no pod needs it', async (t) => {
  const { api, run, open, directory } = world(t);
  const volumes = [
    { name: 'a', persistentVolumeClaim: { claimName: 'claim' } },
    { name: 'b', configMap: { name: 'absent', optional: true } },
  ];
  api.seed(pods, runningPod('web', { ...withSecret('password'), volumes }));
  api.seed(secrets, { metadata: named('password'), data: { a: 'c2VjcmV0' } }, { metadata: named('unused') });
  api.seed(persistentvolumeclaims, { metadata: named('claim'), spec: { volumeName: 'volume' } });
  api.seed(persistentvolumes, { metadata: { name: 'volume' }, spec: {} });
  const { client, save } = await run();
  await client.get(secrets, named('unused'));
  await save();

  const offline = await open();
  t.match(await offline.get(secrets, named('password')), { data: { a: 'c2VjcmV0' } });
  t.ok(await offline.get(persistentvolumes, { name: 'volume' }));
  await t.rejects(offline.get(configmaps, named('absent')), { code: 404 });
  await t.rejects(offline.get(secrets, named('unused')), { code: 503 }, 'unknown is not absent');
  await t.rejects(offline.delete(pods, named('web')), { code: 503 });
  t.equal(statSync(directory).mode & 0o777, 0o700);
  for (const name of readdirSync(directory)) {
    t.equal(statSync(join(directory, name)).mode & 0o777, 0o600);
    t.notMatch(readFileSync(join(directory, name), 'latin1'), 'c2VjcmV0');
  }

  await api.patch(secrets, named('password'), { data: { a: 'bmV3' } }, { type: 'merge' });
  await client.get(secrets, named('password'));
  await save();
  const current = await open();
  t.match(await current.get(secrets, named('password')), { data: { a: 'bmV3' } }, 'it follows the kubelet');

  await api.delete(pods, named('web'), { gracePeriodSeconds: 0 });
  await save();
  await t.rejects(current.get(secrets, named('password')), /is missing or damaged/, 'the file is gone');
});

t.test('heartbeats and restarts write nothing', async (t) => {
  const { api, run, disk, runDir } = world(t);
  api.seed(pods, runningPod('web', withSecret('password')), runningPod('remote', { nodeName: 'other' }));
  api.seed(secrets, { metadata: named('password') });
  const first = await run();
  const before = disk();
  const status = { type: 'merge', subresource: 'status' };
  await api.patch(nodes, { name: 'edge' }, { status: { conditions: ready('True') } }, status);
  await api.patch(pods, named('remote'), { status: { conditions: ready('True') } }, status);
  await first.client.get(secrets, named('password'));
  await api.settle();
  t.equal(first.clock.pending, 0, 'no write is due');
  await first.stop();
  await (await run()).stop();
  t.same(disk(), before);
  t.notOk(isBehind(runDir));
});

t.test('an object that changed while the node was off is read again', async (t) => {
  const { api, run, open } = world(t);
  api.seed(pods, runningPod('web', withSecret('password')));
  api.seed(secrets, { metadata: named('password'), data: { a: 'b2xk' } });
  await (await run()).stop();
  await api.patch(secrets, named('password'), { data: { a: 'bmV3' } }, { type: 'merge' });
  await run();
  t.match(await (await open()).get(secrets, named('password')), { data: { a: 'bmV3' } });
});

t.test('one change among many Services rewrites one shard', async (t) => {
  const { api, run, disk, open, runDir } = world(t);
  api.seed(services, ...Array.from({ length: 2000 }, (_, i) => ({ metadata: named(`s${i}`), spec: {} })));
  const { save } = await run();
  const before = disk();
  await api.delete(services, named('s7'));
  await api.settle();
  t.ok(isBehind(runDir), 'until it is written');
  await save();
  t.notOk(isBehind(runDir));
  t.ok(before.length > 16);
  t.equal(disk().filter((file) => !before.includes(file)).length, 2, 'and the index');
  t.same(namesOf(await (await open()).list(services)), namesOf(await api.list(services)));
});

t.test('under constant change, writes wait for the budget', async (t) => {
  const { api, run } = world(t);
  const { writer, clock } = await run();
  const delays = [];
  const after = clock.after.bind(clock);
  clock.after = (ms, callback) => delays.push(ms) && after(ms, callback);
  // 64 KiB that do not compress.
  const noise = (seed) => createHash('shake256', { outputLength: 65_536 }).update(`${seed}`).digest('base64');
  api.seed(services, { metadata: named('busy'), spec: {} });
  for (let i = 0; i < 30; i++) {
    await api.patch(services, named('busy'), { metadata: { annotations: { a: noise(i) } } }, { type: 'merge' });
    await api.settle();
    await writer.flush();
  }
  t.equal(delays[0], 500);
  t.equal(delays.at(-1), 300_000);
});

t.test('a damaged checkpoint is refused, and replaced', async (t) => {
  const { api, run, open, dataDir, directory } = world(t);
  api.seed(networkpolicies, { metadata: named('deny'), spec: {} });
  await (await run()).stop();
  const [shard] = (await new CheckpointFiles(dataDir).readIndex()).collections['networkpolicies|||'];
  const damages = [
    () => writeFileSync(join(directory, shard), 'x'.repeat(100)),
    () => rmSync(join(directory, shard)),
    () => writeFileSync(join(directory, 'index'), ''),
    () => writeFileSync(join(dataDir, 'pki/checkpoint.key'), ''),
  ];
  for (const damage of damages) {
    damage();
    await t.rejects(open(), /is missing or damaged/);
    await (await run()).stop();
    t.ok((await open()).hasPolicies);
  }
  await t.rejects(openCheckpoint(dataDir, 'renamed'), /lacks pods/);
});

t.test('a checkpoint that cannot be written is reported and removed, until it can', async (t) => {
  const { api, run, open, dataDir, directory } = world(t);
  const { writer, save } = await run();
  mkdirSync(join(directory, 'index.new'));
  api.seed(networkpolicies, { metadata: named('deny'), spec: {} });
  await api.settle();
  await writer.flush();
  t.match(writer.problem, /cannot write the checkpoint.*index\.new/);
  t.notOk(hasCheckpoint(dataDir), 'the old one lacks the policy');
  await save();
  t.equal(writer.problem, undefined);
  t.ok((await open()).hasPolicies);
});

t.test('a removed node keeps none, nor does a writer that is not started', async (t) => {
  const { api, run, dataDir, directory } = world(t);
  await (await run({ start: false })).stop();
  t.same(readdirSync(dataDir), []);
  const { stop } = await run();
  markRemoved(dataDir);
  t.notOk(existsSync(directory));
  api.seed(services, { metadata: named('late'), spec: {} });
  await api.settle();
  await stop();
  t.notOk(existsSync(directory));
  t.same(readdirSync(join(dataDir, 'pki')), []);
});

t.test('only the pods that ran are started, and policies see all', async (t) => {
  const { api, run, open } = world(t);
  const ending = runningPod('ending');
  ending.metadata.deletionTimestamp = '2026-01-01T00:00:00Z';
  const remote = runningPod('remote', {
    nodeName: 'other',
    containers: [{ name: 'a', env: [{ name: 'A', value: 'theirs' }] }],
  });
  api.seed(
    pods,
    runningPod('ran'),
    ending,
    remote,
    runningPod('done', {}, { phase: 'Succeeded' }),
    runningPod('new', {}, { podIP: undefined }),
  );
  await run();
  const offline = await open();
  t.same(namesOf(await offline.list(pods, ownPods)), ['ran']);
  t.same(namesOf(await offline.list(pods)), ['done', 'ending', 'new', 'ran', 'remote']);
  t.notMatch(JSON.stringify(await offline.list(pods)), 'theirs');
});

t.test("endpoints of this node follow its pods' statuses", async (t) => {
  const { api, run, open } = world(t);
  const endpoint = (uid, ip, nodeName = 'edge') => ({
    addresses: [ip],
    nodeName,
    targetRef: { kind: 'Pod', uid },
    conditions: { ready: uid !== 'web' },
  });
  api.seed(pods, runningPod('web'));
  api.seed(services, { metadata: named('eager'), spec: { publishNotReadyAddresses: true } });
  for (const name of ['web', 'eager'])
    api.seed(endpointslices, {
      metadata: { ...named(name), labels: { 'kubernetes.io/service-name': name } },
      endpoints: [endpoint('web', '10.0.0.2'), endpoint('deleted', '10.0.0.2'), endpoint('far', '10.0.1.2', 'other')],
    });
  await run();
  const offline = await open();
  const informers = createSharedInformers(offline, logger);
  t.teardown(() => informers.stop());
  const informer = informers.informer(endpointslices);
  await informers.start();
  const readyOf = (name) =>
    informer.lister
      .get(`default/${name}`)
      .endpoints.filter(({ conditions }) => conditions.ready)
      .map(({ targetRef }) => targetRef.uid);
  const report = async (status) => {
    const updated = new Promise((resolve) => informer.addHandler({ onUpdate: resolve }));
    await offline.patch(pods, named('web'), runningPod('web', {}, status));
    await updated;
    await api.settle();
  };
  t.same([readyOf('web'), readyOf('eager')], [['far'], ['web', 'far']]);
  await report({ conditions: ready('True') });
  t.same(readyOf('web'), ['web', 'far']);
  await report({ conditions: ready('False') });
  t.same(readyOf('web'), ['far']);
  await report({ conditions: ready('True'), podIPs: [{ ip: '10.0.0.9' }] });
  t.same([readyOf('web'), readyOf('eager')], [['far'], ['far']], 'not at another address');
});

t.test('a running node reads from it only while no server can answer', async (t) => {
  const { api, run } = world(t);
  api.seed(pods, runningPod('web', withSecret('password')));
  api.seed(secrets, { metadata: named('password') });
  const { client, writer } = await run();
  let failure = apiError('ServiceUnavailable', 'from the API');
  api.recordReads = true;
  api.react(() => {
    throw failure;
  });
  const read = (name) => fallbackClient(client, writer).get(secrets, named(name));
  t.match(await read('password'), { metadata: { name: 'password' } });
  await t.rejects(read('unknown'), /from the API/);
  await t.rejects(client.get(secrets, named('password')), /from the API/, 'other readers are not affected');
  failure = new Error('etcdserver: request timed out');
  t.ok(await read('password'));
  failure = apiError('Forbidden', 'from the API');
  await t.rejects(read('password'), /from the API/);
});

import fs, { cpSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { createServer } from 'node:tls';
import t from 'tap';
import { configFromArguments } from '../config/config.ts';
import { createLogger } from '../lib/logger.ts';
import { beforeFileCall, failWith } from '../lib/testing/file-faults.ts';
import { listenOnLoopback } from '../lib/testing/listen.ts';
import { loadOrCreatePki } from '../pki/pki.ts';
import { startEmbeddedStore } from '../store/embedded/embedded.ts';
import { encodeCommand, openStore } from '../store/embedded/native.ts';
import { encodePut } from '../store/etcd-messages.ts';
import { snapshotStatus } from '../store/snapshot/snapshot-file.ts';
import { createCa } from '../transport/tls/certificate.ts';
import { localPathObject } from '../volumes/directories/rules/volume.ts';
import { operationOf } from '../volumes/operations/rules/operation.ts';
import { withOperation } from '../volumes/operations/rules/operation-writes.ts';
import { resetCluster } from './cluster-reset.ts';
import { succeeds } from './former-servers.ts';
import { parseLabel } from './label.ts';
import { restoreCluster } from './restore-cluster.ts';
import { putVolume } from './snapshot-objects.ts';

t.setTimeout(300_000);
const logger = createLogger('test', 'fatal');
const key = Buffer.from('/registry/configmaps/default/last');
const configOf = (dataDir: string, ...flags: string[]) =>
  configFromArguments([`--data-dir=${dataDir}`, '--node-name=n1', '--node-ip=127.0.0.1', ...flags]);
const open = (dataDir: string) => startEmbeddedStore({ dataDir: join(dataDir, 'store'), nodeName: 'n1', logger });

t.test('a reset, and a restore of its snapshot', async (t) => {
  const directory = t.testdir({ 'tokens.csv': '' });
  const dataDir = join(directory, 'survivor');
  const flags = ['--api-address=10.9.8.7', '--tls-san=a.example,b.example', '--anonymous-auth=false'];
  flags.push('--certificate-lifetime=720h', `--token-auth-file=${join(directory, 'tokens.csv')}`);
  const config = configOf(dataDir, ...flags, `--audit-policy-file=${join(directory, 'lost.yaml')}`);
  await t.rejects(resetCluster(config, logger), /holds no store/);
  await loadOrCreatePki(config);
  // Port 1 of this host: nothing answers there.
  const initialMembers = ['n1', 'n2', 'n3'].map((name) => ({ name, peerUrls: ['https://127.0.0.1:1'] }));
  const store = { dataDir: join(dataDir, 'store'), nodeName: 'n1', initialMembers, clusterToken: 'x', logger };
  const old = await startEmbeddedStore(store);
  const survivor = { ...config, controlPort: 1, apiPort: 1 };
  await t.rejects(resetCluster(survivor, logger), /balsad is running with/);
  await old.stop();
  await t.rejects(resetCluster(survivor, logger), /has not received the cluster's data/);

  // The leader has acknowledged this write, and died before it could tell this follower so.
  const native = openStore(join(dataDir, 'store/db'));
  const { lastIndex, hardState } = native.logState();
  const data = encodeCommand('put', encodePut({ key, value: Buffer.from('acknowledged') }));
  const place = { volume: 'pvc-1', node: 'n1', path: '/volumes/pvc-1_default_data' };
  const volume = localPathObject(place, {});
  volume.metadata.uid = 'uid';
  const order = {
    id: 'x',
    type: 'Restore',
    step: 'Fill',
    volumeUid: 'uid',
    source: place,
    target: place,
    generation: 2,
  };
  const restoring = putVolume(withOperation(volume, order));
  const commands = [data, encodeCommand('put', encodePut(restoring))];
  await native.appendLog(
    commands.map((data, i) => ({ index: lastIndex + 1 + i, term: hardState.term, type: 0, data })),
  );
  native.close();
  await t.rejects(resetCluster({ ...survivor, nodeName: 'n2' }, logger), /use --node-name n1/);
  const rotated = createServer(await createCa('rotated', new Date()));
  t.teardown(() => void rotated.close());
  const port = await listenOnLoopback(rotated);
  await t.rejects(resetCluster({ ...survivor, controlPort: port }, logger), /runs with other CAs/);
  const identity = readFileSync(join(dataDir, 'store/member.json'), 'utf8');
  await t.test('a reset that cannot save its snapshot changes nothing', async (t) => {
    beforeFileCall(t, fs.promises, 'open', failWith('ENOSPC', '.n1.part'));
    await t.rejects(resetCluster(survivor, logger), /ENOSPC/);
    t.equal(readFileSync(join(dataDir, 'store/member.json'), 'utf8'), identity);
    t.notMatch(readdirSync(dataDir).join(), /restoring|replaced/);
  });
  const { snapshot, keptIn, removed } = await resetCluster(survivor, logger);
  t.same([...removed].sort(), ['n2', 'n3']);
  t.equal(readFileSync(join(keptIn!, 'store/member.json'), 'utf8'), identity);
  const reset = await open(dataDir);
  t.equal((await reset.store.range({ key })).kvs[0]?.value.toString(), 'acknowledged');
  const [remembered] = (await reset.store.range({ key: restoring.key })).kvs;
  t.equal(operationOf(JSON.parse(remembered.value.toString())).step, 'Undo', 'a restore in flight is void');
  t.equal((await reset.store.members()).length, 1);
  t.ok(await succeeds(reset, old.clusterId));
  t.notOk(await succeeds(reset, reset.clusterId));
  await reset.stop();

  const elsewhere = join(directory, 'new');
  const label = parseLabel((await snapshotStatus(snapshot)).label);
  const servers = [{ name: 'n1', address: '127.0.0.1' }];
  const { hints } = await restoreCluster({ snapshot, label, config: configOf(elsewhere), servers });
  const valuesOf = (...given: string[]) => ({ ...configOf(elsewhere, ...given), sources: {} });
  t.same(valuesOf(), valuesOf(...flags), 'the options are back without being given');
  t.match(configOf(elsewhere), { anonymousAuth: false, apiAddress: '10.9.8.7', auditPolicyFile: /^$/ });
  t.match(hints.join('\n'), /--audit-policy-file is not restored, as \S+lost.yaml is not here/);
  t.same(configOf(elsewhere, '--tls-san=c.example').tlsSan, ['c.example'], 'a flag wins');

  const entries = () => readdirSync(elsewhere, { recursive: true }).sort();
  const [restored, cutShort] = [entries(), join(directory, 'cut-short')];
  writeFileSync(cutShort, readFileSync(snapshot).subarray(0, -512));
  const again = { snapshot, label, config: configOf(elsewhere), servers };
  await t.rejects(restoreCluster(again), /is there already.*--replace/);
  await t.rejects(
    restoreCluster({ ...again, snapshot: cutShort, replace: true }),
    /cut-short: the checksum does not match/,
  );
  t.same(entries(), restored, 'a restore that is refused moves nothing');

  const ca = readFileSync(join(elsewhere, 'pki/ca.key'), 'utf8');
  for (const [name, bare] of Object.entries({ withoutKeys: { ...label!, keys: [] }, byEtcdctl: undefined })) {
    const server = join(directory, name);
    cpSync(elsewhere, server, { recursive: true, filter: (path) => !path.endsWith('/store/db') });
    await restoreCluster({ snapshot, label: bare, config: configOf(server), servers, replace: true });
    t.equal(readFileSync(join(server, 'pki/ca.key'), 'utf8'), ca, 'what the snapshot lacks stays as it is');
    t.equal(configOf(server).apiAddress, '10.9.8.7');
  }
});

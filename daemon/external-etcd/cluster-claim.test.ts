import { generateKeyPairSync } from 'node:crypto';
import t from 'tap';
import { fenceKey } from '../store/fence-key.ts';
import { MemoryStore } from '../store/memory-store.ts';
import { claimEtcd, clusterIdsOf, fingerprintOf, renewClaim } from './cluster-claim.ts';
import { ServerRegistry } from './server-registry.ts';

const claimant = (change = {}) => ({ clusterId: 'one', isNew: false, moved: undefined, onCreating() {}, ...change });
const put = (store, key, value = '') => store.put({ key: Buffer.from(key), value: Buffer.from(value) });
const ports = { apiPort: 6443, controlPort: 6440 };

t.test('only a new node begins a cluster, and only one of two that try at once', async (t) => {
  const store = new MemoryStore();
  await t.rejects(claimEtcd(store, claimant()), /is empty, but this server belongs to a cluster/);
  const both = await Promise.allSettled(
    ['one', 'two'].map((clusterId) => claimEtcd(store, claimant({ clusterId, isNew: true }))),
  );
  t.match(both, [{ status: 'fulfilled' }, { reason: { message: /holds another Balsa cluster/ } }]);
  await claimEtcd(store, claimant());
  await t.rejects(claimEtcd(store, claimant({ clusterId: 'two' })), /pki\/sa.pub differs/);
});

t.test('objects without a claim are adopted only by the cluster that they were moved from', async (t) => {
  const store = new MemoryStore();
  await put(store, fenceKey, '9999');
  const { revision } = await put(store, '/registry/namespaces/kube-system', 'uid');
  const moved = { fingerprint: await fingerprintOf(store), revision, servers: [{ name: 'n2', address: '10.0.0.2' }] };
  for (const change of [{}, { isNew: true }, { moved: { ...moved, fingerprint: 'other' } }])
    await t.rejects(claimEtcd(store, claimant(change)), /not known to be of this cluster/);
  await t.rejects(claimEtcd(store, claimant({ moved: { ...moved, revision: revision + 1 } })), /highest revision/);
  t.equal((await store.status()).revision, revision, 'a refusal writes nothing');
  await claimEtcd(store, claimant({ moved }));
  t.equal((await store.range({ key: fenceKey })).count, 0);
  t.match(await new ServerRegistry(store, ports).members(), [{ name: 'n2', clientUrls: ['https://10.0.0.2:6443'] }]);
});

t.test('a removed server stays out until its name joins again', async (t) => {
  const servers = new ServerRegistry(new MemoryStore(), ports);
  t.equal(await servers.announce('n1', '10.0.0.1'), true);
  await servers.remove('n1');
  t.equal(await servers.announce('n1', '10.0.0.1'), false);
  t.same(await servers.list(), []);
  await servers.admit('n1', '10.0.0.1');
  t.equal(await servers.announce('n1', '10.0.0.9'), true);
  t.match(await servers.list(), [{ address: '10.0.0.9', state: 'started' }]);
});

t.test('after a rotation an older etcd is still ours, and a server that missed it is refused', async (t) => {
  const store = new MemoryStore();
  t.teardown(() => store.stop());
  const next = generateKeyPairSync('ed25519').publicKey.export({ type: 'spki', format: 'pem' }) as string;
  await claimEtcd(store, claimant({ clusterId: 'old', isNew: true }));
  const rotated = claimant({ clusterId: clusterIdsOf(next)[0], otherIds: ['old'] });
  await t.resolves(claimEtcd(store, rotated));
  await renewClaim(store, next);
  await t.resolves(claimEtcd(store, rotated));
  await t.rejects(claimEtcd(store, claimant({ clusterId: 'old' })), /missed a CA rotation/);
});

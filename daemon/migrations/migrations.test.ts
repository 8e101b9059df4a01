import { mkdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';
import t, { type Test } from 'tap';
import { endpointslices, secrets, storageclasses } from '../apimachinery/types/resources.ts';
import { FakeClient } from '../client/testing/fake-client.ts';
import { configFromArguments } from '../config/config.ts';
import { createLogger } from '../lib/logger.ts';
import { caStepAnnotation } from '../membership/join/server-list.ts';
import { openPki } from '../pki/live-pki.ts';
import { writeCas } from '../pki/rotation.ts';
import { rotationKey } from '../pki/rotation-record.ts';
import { keyFileOf, readKeyFile } from '../secrets-encryption/key-file.ts';
import { nextKey, noKeys } from '../secrets-encryption/key-set.ts';
import { MemoryStore } from '../store/memory-store.ts';
import { createCa, type KeyPair } from '../transport/tls/certificate.ts';
import { migrateFiles } from './files.ts';
import { migrateObjects, skipObjectMigrations } from './objects.ts';

const logger = createLogger('test', 'silent');
const localPath = { metadata: { name: 'local-path' }, provisioner: 'balsa.io/local-path' };

async function createLeader(t: Test) {
  const config = configFromArguments(['--data-dir', t.testdir(), '--node-name', 'n1', '--node-ip', '10.9.8.1']);
  const pki = await openPki(config, logger);
  t.teardown(() => pki.stop());
  return { client: new FakeClient(), store: new MemoryStore(), pki };
}

t.test('the keys of Secrets get their checksum once, and a damaged file stays as it is', async (t) => {
  const [dataDir, key] = [t.testdir(), nextKey(noKeys)];
  const [file, keys] = [keyFileOf(dataDir), { format: 1, active: key.name, keys: [key] }];
  mkdirSync(dirname(file));
  writeFileSync(file, JSON.stringify(keys));
  await migrateFiles(dataDir, logger);
  t.type(JSON.parse(readFileSync(file, 'utf8')).checksum, 'string');
  t.strictSame(readKeyFile(dataDir), keys);

  const { ino } = statSync(file);
  await migrateFiles(dataDir, logger);
  t.equal(statSync(file).ino, ino);

  writeFileSync(file, '{"for');
  await migrateFiles(dataDir, logger);
  t.equal(readFileSync(file, 'utf8'), '{"for');
});

t.test('a migration is repeated until it succeeds, and then only in a store without the count', async (t) => {
  const leader = await createLeader(t);
  const { client } = leader;
  const expansionAfter = async (store: MemoryStore) => {
    await migrateObjects({ ...leader, store }, logger);
    return (await client.get(storageclasses, localPath.metadata)).allowVolumeExpansion;
  };
  const setExpansion = (allowVolumeExpansion: boolean | null) =>
    client.patch(storageclasses, localPath.metadata, { allowVolumeExpansion }, { type: 'merge' });
  client.seed(storageclasses, localPath);

  const { restore } = t.capture(client, 'update', () => Promise.reject(new Error('failed calling webhook')));
  await t.rejects(expansionAfter(leader.store), /webhook/);
  restore();
  t.equal(await expansionAfter(leader.store), true);

  await setExpansion(null);
  t.equal(await expansionAfter(leader.store), undefined, 'it has run');
  const newStore = new MemoryStore();
  await skipObjectMigrations(newStore);
  t.equal(await expansionAfter(newStore), undefined, 'a new cluster');
  t.equal(await expansionAfter(new MemoryStore()), true, 'a restored snapshot');

  await setExpansion(false);
  t.equal(await expansionAfter(new MemoryStore()), false, "the user's choice");
});

t.test("a rotation's Secret goes with its step, and only CAs that this server trusts are taken up", async (t) => {
  const { client, pki } = await createLeader(t);
  const slice = { namespace: 'default', name: 'kubernetes' };
  /** Returns the step that stays announced. */
  async function migrateFrom({ cert, key }: KeyPair, announced: string): Promise<string | undefined> {
    const data = { rotation: btoa('one'), phase: btoa('forget'), 'ca.crt': btoa(cert), 'ca.key': btoa(key) };
    await client.create(secrets, { metadata: { ...rotationKey }, data });
    const metadata = { annotations: { [caStepAnnotation]: announced } };
    await client.patch(endpointslices, slice, { metadata }, { type: 'merge' });
    await migrateObjects({ client, pki, store: new MemoryStore() }, logger);
    await t.rejects(client.get(secrets, rotationKey), /not found/);
    return (await client.get(endpointslices, slice)).metadata.annotations?.[caStepAnnotation];
  }
  client.seed(endpointslices, { metadata: slice, addressType: 'IPv4', endpoints: [] });

  const ca = await createCa('kubernetes', new Date());
  await pki.change((directory) => writeCas(directory, 'sign', { ca }));
  t.equal(await migrateFrom(ca, 'one.forget'), undefined);
  t.strictSame({ ...pki.cas.ca }, ca, 'the old CA is forgotten');

  t.equal(await migrateFrom(await createCa('kubernetes', new Date()), 'other.trust'), 'other.trust');
  t.strictSame({ ...pki.cas.ca }, ca, 'the keys in a restored Secret are not taken up');
});

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import t, { type Test } from 'tap';
import { configmaps, secrets } from '../apimachinery/types/resources.ts';
import { createSharedInformers } from '../client/shared-informers.ts';
import { controllerRows } from '../controllers/controller-table.ts';
import { createLogger } from '../lib/logger.ts';
import { until } from '../lib/testing/eventually.ts';
import { temporaryDirectory } from '../lib/testing/temporary-directory.ts';
import { startInProcessCluster } from '../node/testing/in-process-cluster.ts';
import { SecretsKeys } from '../secrets-encryption/secrets-keys.ts';
import { encryptedStore } from '../store/encryption/encrypted-store.ts';
import { MemoryStore } from '../store/memory-store.ts';
import { overlayStore } from '../store/overlay-store.ts';
import type { Store } from '../store/store.ts';
import { TestingHttp } from './testing/http.ts';
import { serveApi } from './testing/serve-api.ts';
import { grantRole } from './testing/set-up.ts';

const logger = createLogger('test', 'silent');
const admin = { name: 'test', groups: ['system:masters'] };
const inDefault = '/api/v1/namespaces/default';

function encrypting(t: Test, resource: string): string {
  const directory = temporaryDirectory(t);
  const providers = [{ aesgcm: { keys: [{ name: 'one', secret: Buffer.alloc(32, 1).toString('base64') }] } }];
  const type = { apiVersion: 'apiserver.config.k8s.io/v1', kind: 'EncryptionConfiguration' };
  writeFileSync(
    join(directory, 'keys'),
    JSON.stringify({ ...type, resources: [{ resources: [resource], providers }] }),
  );
  return join(directory, 'keys');
}

const serve = (store: Store, encryptionConfig?: string) =>
  serveApi(t, { store, logLevel: 'silent', settings: { encryptionConfig } });

t.test("a Secret that one of Balsa's own keys encrypts asks for the key file", async (t) => {
  const [store, dataDir] = [new MemoryStore(), t.testdir()];
  const keysIn = (dataDir: string) => new SecretsKeys({ dataDir, encryptionProviderConfig: '' });
  const keys = keysIn(dataDir);
  keys.createFirst();
  const before = await serve(encryptedStore(store, keys, logger));
  await before.http.post(`${inDefault}/secrets`, { metadata: { name: 'a' } });
  await before.stop();

  const lost = await serve(encryptedStore(store, keysIn(join(dataDir, 'empty')), logger));
  const { message } = (await lost.http.get(`${inDefault}/secrets/a`)).body;
  await lost.stop();
  t.match(message, `bring back pki/secrets-keys.json with the key "${keys.set.active}"`);
  t.notMatch(message, /encryption configuration/);
});

t.test('a Secret whose key is missing is an error until the key is back or it is deleted', async (t) => {
  const [store, keys] = [new MemoryStore(), encrypting(t, 'secrets')];
  const before = await serve(store, keys);
  for (const name of ['a', 'b']) await before.http.post(`${inDefault}/secrets`, { metadata: { name } });
  await before.stop();

  const { http, client, connectAs, stop } = await serve(store);
  const path = `${inDefault}/secrets/a`;
  const object = { apiVersion: 'v1', kind: 'Secret', metadata: { name: 'a' } };
  const { revision } = await store.status();
  await http.post('/api/v1/namespaces/kube-public/secrets', object);
  const answers = {
    get: await http.get(path),
    list: await http.get('/api/v1/secrets'),
    selected: await http.get(`${inDefault}/secrets?labelSelector=x`),
    past: await http.get(`${inDefault}/secrets?resourceVersionMatch=Exact&resourceVersion=${revision}`),
    watch: await http.get(`${inDefault}/secrets?watch=true`),
    update: await http.send('PUT', path, object),
    patch: await http.merge(path, {}),
    apply: await http.patch(`${path}?fieldManager=m`, 'apply-patch+yaml', object),
    create: await http.post(`${inDefault}/secrets`, object),
    'delete all': await http.delete(`${inDefault}/secrets`),
    'delete if': await http.send('DELETE', path, { preconditions: { uid: '1' } }),
  };
  for (const [verb, answer] of Object.entries(answers))
    t.match(answer, { code: 500, body: { message: /"default\/a" cannot be decrypted.*key "one"/ } }, verb);
  await t.rejects(client.delete(secrets, { namespace: 'default', name: 'a' }), { code: 500 }, "a controller's delete");
  t.equal((await http.get('/api/v1/namespaces/kube-public/secrets')).body.items.length, 1, 'other namespaces');
  t.equal((await http.get(`${inDefault}/secrets?fieldSelector=metadata.name%3Dc`)).code, 200, 'other names');
  t.equal((await http.get('/livez')).code, 200);
  for (const check of ['/readyz?verbose', '/readyz/storage-readable'])
    t.match(await http.get(check), {
      code: 500,
      text: /\[-\]storage-readable failed: secrets "default\/a".*default\/b/,
    });
  const user = connectAs('user');
  t.match((await user.get('/readyz?verbose')).text, /storage-readable failed: reason withheld/);

  t.equal((await http.delete(`${inDefault}/secrets/b`)).code, 200);
  t.equal((await http.get(`${inDefault}/secrets/b`)).code, 404);
  await stop();
  const after = await serve(store, keys);
  t.equal((await after.http.get(path)).code, 200);
  t.equal((await after.http.get(`${inDefault}/secrets`)).body.items.length, 1);
  await after.stop();
});

t.test('an unsafe deletion needs its own verb, and removes only what cannot be read', async (t) => {
  const store = new MemoryStore();
  await store.put({ key: Buffer.from('/registry/secrets/default/bad'), value: Buffer.from('{"meta}') });
  const { http, connectAs, stop } = await serve(store);
  t.teardown(stop);
  const path = `${inDefault}/secrets`;
  await http.create(path, { metadata: { name: 'good' } });
  const option = 'ignoreStoreReadErrorWithClusterBreakingPotential';
  const unsafe = { [option]: true };

  t.match((await http.delete(`${path}/good`, unsafe)).body, { code: 409, message: 'the object is decodable' });
  t.equal((await http.delete(`${path}/good?${option}=true`)).code, 409);
  t.equal((await http.delete(`${path}/none`, unsafe)).code, 404);
  t.match((await http.delete(path, unsafe)).body, { code: 422, message: 'not allowed with DELETECOLLECTION' });
  t.match((await http.delete(`${path}/bad`, { ...unsafe, gracePeriodSeconds: 0 })).body, {
    code: 422,
    message: 'cannot be set together with .gracePeriodSeconds',
  });
  t.match((await http.post(`${inDefault}/pods/a/eviction`, { deleteOptions: unsafe })).body, {
    code: 422,
    message: 'can not be set for pod eviction',
  });

  const user = connectAs('user');
  const grant = (verb: string) =>
    grantRole(http, verb, [{ apiGroups: [''], resources: ['secrets'], verbs: [verb] }], { kind: 'User', name: 'user' });
  await grant('delete');
  t.match((await user.delete(`${path}/bad`, unsafe)).body, { code: 403, message: 'unsafe-delete-ignore-read-errors' });
  await grant('unsafe-delete-ignore-read-errors');

  const webhook = {
    name: 'broken.example.com',
    clientConfig: { service: { namespace: 'default', name: 'missing' } },
    sideEffects: 'None',
    admissionReviewVersions: ['v1'],
    rules: [{ operations: ['DELETE'], apiGroups: [''], apiVersions: ['v1'], resources: ['secrets'] }],
  };
  const webhooks = '/apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations';
  await http.create(webhooks, { metadata: { name: 'broken' }, webhooks: [webhook] });
  t.match((await user.delete(`${path}/bad`)).body, { message: 'broken.example.com' }, 'a plain deletion is admitted');
  t.equal((await user.delete(`${path}/bad`, { ...unsafe, dryRun: ['All'] })).code, 200);
  t.equal((await http.get(`${path}/bad`)).code, 500);
  t.equal((await user.delete(`${path}/bad`, unsafe)).code, 200);
  t.same([(await http.get(`${path}/bad`)).code, (await http.get(`${path}/good`)).code], [404, 200]);
});

t.test('a server starts when it can read nothing', async (t) => {
  const store = new MemoryStore();
  await (await serve(store, encrypting(t, '*.*'))).stop();
  const { http, stop } = await serve(store);
  t.teardown(stop);
  t.equal((await http.get('/api/v1/namespaces/default')).code, 500);
  t.match((await http.get('/readyz/storage-readable')).text, /more: .* and those in the log/);
});

t.test('a key that comes back is used without a restart', async (t) => {
  const memory = new MemoryStore();
  const key = Buffer.from('/registry/secrets/default/a');
  await memory.put({ key, value: Buffer.from('k8s:enc:aesgcm:v1:one:sealed') });
  let opened: Buffer | undefined;
  const store = overlayStore(memory, {
    async range(request) {
      const result = await memory.range(request);
      const kvs = result.kvs.map((kv) => (opened !== undefined && kv.key.equals(key) ? { ...kv, value: opened } : kv));
      return { ...result, kvs };
    },
  });
  const { http, client, stop } = await serve(store);
  const informers = createSharedInformers(client, logger);
  t.teardown(() => informers.stop().then(stop));
  const { lister } = informers.informer(secrets);
  await informers.start();
  t.equal(lister.size, 0);
  opened = Buffer.from('{"kind":"Secret","apiVersion":"v1","metadata":{"name":"a","namespace":"default"}}');
  await until(() => lister.size === 1, 20);
  await until(async () => (await http.get('/readyz')).code === 200, 20);
  t.equal((await http.get(`${inDefault}/secrets/a`)).code, 200);
});

t.test('damage under a running server deletes nothing', async (t) => {
  const store = new MemoryStore();
  const rows = controllerRows.filter(({ name }) => /garbage.?collector|^namespace/.test(name) && !/pod/.test(name));
  const cluster = await startInProcessCluster({ server: { store, logLevel: 'silent' }, controllers: { rows } });
  const [http, client] = [new TestingHttp(cluster), cluster.api.clientFor(admin)];
  t.teardown(() => http.close().then(cluster.stop));
  const known = cluster.informers.informer(secrets).lister;
  await cluster.informers.start();
  const damage = (key: string) => store.put({ key: Buffer.from(`/registry/${key}`), value: Buffer.from('{"meta}') });
  const inApp = '/api/v1/namespaces/app';
  const owned = (name: string, kind: string, owner: { name?: string; uid?: string }) => ({
    metadata: { name, ownerReferences: [{ apiVersion: 'v1', kind, name: owner.name, uid: owner.uid }] },
  });
  await http.post('/api/v1/namespaces', { metadata: { name: 'app' } });
  const { metadata: owner } = (await http.post(`${inApp}/secrets`, { metadata: { name: 'owner' } })).body;
  await http.post(`${inApp}/configmaps`, owned('before', 'Secret', owner));
  const watch = client.watch(secrets, { namespace: 'app' })[Symbol.asyncIterator]();
  await watch.next();
  await damage('secrets/app/owner');
  t.match((await watch.next()).value, { type: 'ERROR', object: { code: 500, message: /cannot be decoded/ } });
  await watch.return?.();
  await http.post(`${inApp}/configmaps`, owned('after', 'Secret', owner));

  await http.post(`${inApp}/configmaps`, { metadata: { name: 'parent' } });
  await http.send('DELETE', `${inApp}/configmaps/parent`, { propagationPolicy: 'Orphan' });
  // The collector has had its turn when it has removed an object whose owner is really absent.
  await http.post(`${inApp}/configmaps`, owned('garbage', 'Secret', { name: 'absent', uid: 'absent' }));
  await until(async () => (await http.get(`${inApp}/configmaps/garbage`)).code === 404, 20);
  const names = async () =>
    (await client.list(configmaps, { namespace: 'app' })).items.map(({ metadata }) => metadata.name);
  t.same(await names(), ['after', 'before', 'parent'], 'the unreadable Secret may be a dependent to be orphaned');
  t.ok(known.get('app/owner'), 'an informer keeps the last state');

  await http.delete(inApp);
  await until(async () => JSON.stringify((await http.get(inApp)).body.status).includes('cannot be decoded'), 20);
  t.equal((await http.get(`${inApp}/secrets/owner`)).code, 500, 'the namespace waits for it');
  await http.delete(`${inApp}/secrets/owner`);
  await until(async () => (await http.get(inApp)).code === 404, 20);
  t.notOk(known.get('app/owner'));

  await damage('validatingwebhookconfigurations/guard');
  await damage('apiextensions.k8s.io/customresourcedefinitions/boxes.example.com');
  await until(async () => (await http.get('/apis/example.com/v1/boxes')).code === 500, 20);
  const create = async () => (await http.post(`${inDefault}/configmaps`, { metadata: { name: 'a' } })).code;
  t.equal(await create(), 500, 'an unreadable webhook configuration lets nothing through');
  await http.delete('/apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations/guard');
  await until(async () => (await create()) === 201, 20);
});

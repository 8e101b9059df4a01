import { randomBytes } from 'node:crypto';
import t from 'tap';
import { pod } from '../../apimachinery/testing/objects.ts';
import { createLogger } from '../../lib/logger.ts';
import { eventually } from '../../lib/testing/eventually.ts';
import { temporaryDirectory } from '../../lib/testing/temporary-directory.ts';
import { startEmbeddedStore } from '../../store/embedded/embedded.ts';
import { TestingHttp } from '../testing/http.ts';
import { startTestingServer } from '../testing/server.ts';

// In the background, beside other tests.
t.setTimeout(3_600_000);

/** Its last tenth must exceed a memtable of 8 MiB, which counts twice at the end of its flush. */
const quotaBytes = 192 * 2 ** 20;
const path = '/api/v1/namespaces/default/configmaps';
const configMap = (name: string) => ({
  metadata: { name },
  binaryData: { a: randomBytes(150_000).toString('base64') },
});

async function serve(t) {
  const dataDir = temporaryDirectory(t);
  const logger = createLogger('test', 'silent');
  const embedded = await startEmbeddedStore({ dataDir, nodeName: 'one', autoCompaction: 0, quotaBytes, logger });
  const settings = { maxStoredBytes: '1Gi', disableAdmissionPlugins: ['ServiceAccount'] };
  const server = await startTestingServer({ store: embedded.store, logLevel: 'silent', settings });
  const http = new TestingHttp(server);
  t.teardown(async () => {
    await http.close();
    await server.stop();
    await embedded.stop();
  });
  const ownerReferences = [{ apiVersion: 'apps/v1', kind: 'ReplicaSet', name: 'web', uid: 'web', controller: true }];
  const createPod = () =>
    http.post('/api/v1/namespaces/default/pods', pod('', {}, { generateName: 'web-', ownerReferences }));
  const status = () => server.api.components().find(({ name }) => name === 'storage-limit');
  return { http, store: embedded.store, createPod, status };
}

await t.test("objects do not fill the store's quota", async (t) => {
  const { http, store, createPod, status } = await serve(t);
  let count = 0;
  const add = () => http.post(path, configMap(`c-${count++}`));
  while ((await add()).code === 201 && count < 3000);
  t.match((await add()).body, { code: 403, message: /quota of 192Mi, is reached, and configmaps take the most/ });
  t.match(status(), { state: 'unhealthy' });
  t.ok((await store.status()).dbSizeInUse < quotaBytes);
  t.equal((await createPod()).code, 201);
});

await t.test("the history of one object does not fill the store's quota, and is dropped early", async (t) => {
  const { http, store, createPod } = await serve(t);
  await http.post(path, configMap('a'));
  const update = async () => (await http.put(`${path}/a`, configMap('a'))).code;
  for (let written = 0; written < 1.5 * quotaBytes; written += 200_000) {
    if ((await update()) === 200) continue;
    t.equal((await createPod()).code, 201);
    await eventually('updates are taken again', async () => (await update()) === 200, 60_000);
  }
  const { errors, compactRevision } = await store.status();
  t.same(errors, []);
  t.ok(compactRevision > 0);
  t.equal((await createPod()).code, 201);
});

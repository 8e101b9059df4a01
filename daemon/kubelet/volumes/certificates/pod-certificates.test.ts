import { createPublicKey } from 'node:crypto';
import t from 'tap';
import { readStubRequest } from '../../../apimachinery/certificate-request.ts';
import { isPodKey, podKeyTypes } from '../../../apimachinery/pod-keys.ts';
import { requestDer } from '../../../apimachinery/testing/certificate-requests.ts';
import { answered, issued } from '../../../apimachinery/testing/pod-certificates.ts';
import { nodes, podcertificaterequests, serviceaccounts } from '../../../apimachinery/types/resources.ts';
import { FakeClient } from '../../../client/testing/fake-client.ts';
import { createLogger } from '../../../lib/logger.ts';
import { soon } from '../../../lib/testing/eventually.ts';
import { ManualClock } from '../../../lib/testing/manual-clock.ts';
import { PodCertificates } from './pod-certificates.ts';
import { createPodKey } from './pod-key.ts';

const minute = 60_000;

async function setUp(t) {
  const [client, clock] = [new FakeClient(), new ManualClock()];
  await client.create(nodes, { metadata: { name: 'n1' } });
  await client.create(serviceaccounts, { metadata: { namespace: 'default', name: 'default' } });
  const watches = [];
  const watch = client.watch.bind(client);
  client.watch = (resource, options) => {
    watches.push(options.signal);
    return watch(resource, options);
  };

  let nodeReads = 0;
  const get = client.get.bind(client);
  client.get = (resource, ...rest) => {
    if (resource === nodes) nodeReads++;
    return get(resource, ...rest);
  };

  const told = [];
  const logger = createLogger('test', 'error');
  const onChange = () => told.push('changed');
  const certificates = new PodCertificates({ client, clock, nodeName: 'n1', logger, onChange });
  t.teardown(() => certificates.stop());
  const pod = { metadata: { namespace: 'default', name: 'p', uid: 'u' }, spec: {} };
  const use = { pod, volume: { name: 'v' }, isRunning: true, warn: (reason) => told.push(reason) };
  const read = (index = 0) => certificates.read(use, index, { signerName: 'example.com/a', keyType: 'ED25519' });
  const all = async () => (await client.list(podcertificaterequests)).items;
  const open = () => soon('a request', async () => (await all()).find(({ status }) => !status?.conditions));
  return {
    client,
    clock,
    certificates,
    read,
    open,
    told,
    isWatching: () => watches.some(({ aborted }) => !aborted),
    /** Counts the requests that have begun. Each reads its node at once, and then takes a while to make its key. */
    count: () => nodeReads,
    /** Reads, answers the request, and returns what the pod is told. */
    async answer(statusOf = (request) => issued(request, clock.now())) {
      await read().catch(() => {});
      const request = await open();
      told.length = 0;
      await client.update(podcertificaterequests, { ...request, status: statusOf(request) }, { subresource: 'status' });
      return soon('the answer', () => told[0]);
    },
  };
}

t.test('every key type makes a request that the API accepts', async (t) => {
  for (const keyType of podKeyTypes.keys()) {
    const { privateKey, stubRequest } = await createPodKey(keyType, 'default', new AbortController().signal);
    const { publicKey, isSigned } = readStubRequest(stubRequest);
    t.ok(isPodKey(publicKey) && isSigned() && publicKey.equals(createPublicKey(privateKey)), keyType);
  }
});

t.test('a certificate is renewed with a new key when its signer says, and serves until then', async (t) => {
  const { clock, read, answer, count, told, isWatching } = await setUp(t);
  await t.rejects(read(), /not issued yet/);
  t.equal(await answer(), 'changed');
  t.notOk(isWatching());
  const first = await read();

  clock.advance(29 * minute);
  await read();
  t.equal(count(), 1);
  clock.advance(minute);
  t.equal(await read(), first);
  t.equal(count(), 2);
  await soon('the watch', isWatching);
  clock.advance(11 * minute);
  await read();
  t.equal(told.at(-1), 'CertificateOverdueForRefresh');

  t.equal(await answer(), 'changed');
  t.not((await read()).key, first.key);
});

t.test("a node's wrong clock neither repeats renewals nor puts them off", async (t) => {
  const { clock, read, answer, count } = await setUp(t);
  await answer((request) => issued(request, clock.now() - 600 * minute));
  await read();
  t.equal(count(), 1);

  clock.advance(5 * minute);
  await answer((request) => issued(request, clock.now() + 600 * minute));
  clock.advance(30 * minute);
  await read();
  t.equal(count(), 3);
});

t.test('a failure is retried, and a denial is final', async (t) => {
  const { clock, read, answer, count, told } = await setUp(t);
  t.equal(await answer(() => answered('Failed')), 'Failed');
  await t.rejects(read(), /failed, reason="Tested", message="by a test"/);
  clock.advance(minute);
  await answer();
  const credential = await read();

  clock.advance(30 * minute);
  t.equal(await answer(() => answered('Denied')), 'Denied');
  clock.advance(31 * minute);
  t.equal(await read(), credential);
  t.equal(told.at(-1), 'CertificateExpired');
  t.equal(count(), 3);
});

t.test('a certificate for another key is not used', async (t) => {
  const { read, answer } = await setUp(t);
  await answer(() => issued({ spec: { stubPKCS10Request: requestDer([]).toString('base64') } }));
  await t.rejects(read(), /was issued for another key/);
});

t.test("a deleted request is made again, and a pod's end stops the watch", async (t) => {
  const { client, clock, certificates, read, open, told, isWatching } = await setUp(t);
  await t.rejects(read(), /not issued yet/);
  const { namespace, name } = (await open()).metadata;
  await soon('the watch', isWatching);
  await client.delete(podcertificaterequests, { namespace, name });
  await soon('the warning', () => told.includes('FailedPodCertificate'));

  clock.advance(minute);
  await t.rejects(read(), /got no answer from the signer/);
  await open();
  await soon('the watch', isWatching);
  certificates.forget('u');
  await soon('the end of the watch', () => !isWatching());
});

t.test('one pod cannot make its node send requests without end', async (t) => {
  const { read } = await setUp(t);
  for (let index = 0; index < 32; index++) await read(index).catch(() => {});
  await t.rejects(read(32), /at most 32 podCertificate sources/);
});

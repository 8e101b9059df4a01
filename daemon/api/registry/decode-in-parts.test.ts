import assert from 'node:assert';
import * as fc from 'fast-check';
import t from 'tap';
import { pod } from '../../apimachinery/testing/objects.ts';
import { pods, serviceaccounts } from '../../apimachinery/types/resources.ts';
import { deepFreeze } from '../../client/testing/fake-objects.ts';
import { backgroundWork } from '../../lib/background-work.ts';
import { createLogger } from '../../lib/logger.ts';
import { selfIdentity } from '../bootstrap/bootstrap.ts';
import { podRow } from '../resources/pod.ts';
import { startTestingServer } from '../testing/server.ts';
import { decodeKeyValue, storeKey, WatchCaches } from '../watchcache/watch-caches.ts';
import { decodeInParts } from './decode-in-parts.ts';
import { encodeInParts } from './text-layout.ts';

const key = 'default/a';
const server = await startTestingServer();
const other = new WatchCaches(server.store, [podRow], createLogger('test', 'silent'));
await other.start();
const sharedLoad = t.capture(backgroundWork, 'noteSharedLoad');
const versions = [];
other.cacheOf(podRow).subscribe((events) => versions.push(...events.map(({ object }) => object.object)));

const client = server.api.clientFor(selfIdentity);
const name = { namespace: 'default', name: 'a' };
const setStatus = (status) =>
  client.patch(pods, name, { status }, { type: 'merge', subresource: 'status', fieldManager: 'kubelet' });
const annotations = { spec: 'ü},"managedFields":[{"status":\\' };
await client.create(serviceaccounts, { metadata: { namespace: 'default', name: 'default' } });
const texts: string[] = [];
for (const write of [
  () => client.create(pods, pod('a', { requests: { cpu: '1' } }, { ...name, annotations })),
  () => client.createSubresource(pods, name, 'binding', { metadata: name, target: { name: 'node' } }),
  () => setStatus({ podIP: '10.0.0.1' }),
  () => setStatus({ phase: 'Running', message: '}"{' }),
  () => client.delete(pods, name),
]) {
  await write();
  const { kvs, revision } = await server.store.range({ key: storeKey(podRow, key) });
  texts.push(kvs[0].value.toString());
  await other.waitFor(revision, 60_000);
}
other.stop();
await server.stop();

const kvOf = (text: string) => ({ value: Buffer.from(text), modRevision: 7 });

t.test("another server's cache keeps the parts that a write has left alone", async (t) => {
  const keeps = (partOf) => versions.slice(1).map((version, at) => partOf(version) === partOf(versions[at]));
  t.strictSame(
    keeps(({ spec }) => spec),
    [false, true, true, true],
  );
  t.equal(keeps(({ status }) => status).at(-1), true);
  t.equal(keeps(({ metadata }) => metadata.managedFields[1]).at(-1), true);
});

t.test('only the other server counts the writes as shared load', async (t) => {
  t.equal(sharedLoad().length, texts.length);
});

/** Damage, and what another release may have written. */
const insertions = [
  '',
  ' ',
  '}',
  ']',
  '{',
  '"',
  ',',
  '{},',
  'null,',
  '"hostNetwork":false,',
  '"unknown":1,',
  '"name":5,',
  '"name":"x",',
  '"spec":{},',
  '"a":0,"managedFields":[{}],',
];
const edited = fc
  .tuple(fc.constantFrom(...texts), fc.noBias(fc.nat()), fc.constantFrom(0, 0, 1), fc.constantFrom(...insertions))
  .map(([text, choice, cut, insertion]) => {
    const places = [...text.matchAll(/[{}[\]]/g)];
    const at = places[choice % places.length].index + 1;
    return text.slice(0, at) + insertion + text.slice(at + cut);
  });

t.test('a text is decoded in parts as it is decoded whole, or not at all', async (t) => {
  const outcomes = { inParts: 0, whole: 0 };
  const property = fc.property(fc.constantFrom(...texts), edited, (earlierText, text) => {
    const earlier = decodeInParts(podRow, key, kvOf(earlierText), undefined);
    deepFreeze(earlier.object);
    const stored = decodeInParts(podRow, key, kvOf(text), earlier);
    outcomes[stored === undefined ? 'whole' : 'inParts']++;
    if (stored === undefined) return;
    const { object, json, layout } = stored;
    const whole = decodeKeyValue(podRow, key, kvOf(text));
    assert.deepStrictEqual([object, json], [whole.object, whole.json]);
    const next = encodeInParts(pods, object, { object, text: json, layout });
    assert.deepStrictEqual(JSON.parse(next.text), JSON.parse(encodeInParts(pods, object).text));
  });
  await fc.assert(property, { numRuns: 500 });
  t.ok(outcomes.inParts > 10 && outcomes.whole > 10);
});

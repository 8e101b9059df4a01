import type { IncomingMessage } from 'node:http';
import { Readable } from 'node:stream';
import { json } from 'node:stream/consumers';
import t from 'tap';
import { listImages, removeImage } from '../control-api/images.ts';
import { writeObject } from '../control-api/objects.ts';
import type { RestCaller, RestRequest } from './rest-caller.ts';
import { failure, jsonOf } from './rest-response.ts';

function response(chunks: Iterable<string | Buffer>, statusCode = 200): IncomingMessage {
  return Object.assign(Readable.from(chunks, { objectMode: false }), { statusCode }) as IncomingMessage;
}

const mebibyte = Buffer.alloc(1 << 20, 'x');
const flood = (statusCode?: number): IncomingMessage => response(Array(64).fill(mebibyte), statusCode);

const answering = (body: Readable): RestCaller =>
  ({
    stream: async () => ({ status: 200, body }),
    json: async () => ({ status: 200, value: await json(body) }),
  }) as unknown as RestCaller;

const isCutOff = (body: Readable): boolean => body.destroyed && !body.readableEnded;

t.test("a node's list of images is read up to a limit", async (t) => {
  const body = flood();
  await t.rejects(listImages(answering(body), { node: 'a' }), /too large/);
  t.ok(isCutOff(body));
});

t.test("nothing is read after the first line of a node's answer about images", async (t) => {
  const body = new Readable({ read() {} });
  const answer = listImages(answering(body), { node: 'a' });
  body.push('{"images":[{"name":');
  setImmediate(() => body.push('"web"}]}\nmore'));
  t.same(await answer, { images: [{ name: 'web', id: '', size: 0n, imported: false }], supportsGrants: false });
  t.ok(isCutOff(body));
});

t.test('an answer about images that ends early is a lost connection', async (t) => {
  await t.rejects(listImages(answering(response(['{"ima'])), { node: 'a' }), /connection to the node was lost/);
});

t.test('a silent node is not waited for without end', async (t) => {
  t.capture(AbortSignal, 'timeout', () => AbortSignal.abort());
  const silent = {
    async stream({ signal }: RestRequest) {
      throw new Error(signal?.aborted ? 'aborted' : 'no deadline');
    },
  } as unknown as RestCaller;
  await t.rejects(listImages(silent, { node: 'a' }), /did not answer within/);
  await t.rejects(removeImage(silent, { node: 'a', name: 'web' }), /did not answer within/);
});

t.test('a refusal is read up to a limit, and keeps its code', async (t) => {
  const body = flood(500);
  const { code, message } = await failure(body);
  t.equal(code, 500);
  t.match(message.slice(0, 200), /too large/);
  t.ok(isCutOff(body));
});

t.test('a large Status arrives whole', async (t) => {
  const status = { kind: 'Status', code: 422, reason: 'Invalid', message: 'x'.repeat(6 << 20) };
  t.equal((await failure(response([JSON.stringify(status)], 422))).message.length, 6 << 20);
});

t.test('the answer to a write, which may come through a proxy, is read up to a limit', async (t) => {
  const body = flood();
  const request = { path: '/api/v1/nodes/a/proxy/x', replace: false, body: Buffer.alloc(0) };
  await t.rejects(
    writeObject(answering(body), request).then(() => {}),
    /too large/,
  );
  t.ok(isCutOff(body));
});

t.test("a pod's JSON is read up to a limit, also if the subresource hides in a name", async (t) => {
  const pods = '/api/v1/namespaces/a/pods';
  for (const path of [`${pods}/p/proxy`, `${pods}/p%2Fproxy%2Fx`, `${pods}/p%2Flog`]) {
    const body = flood();
    await t.rejects(jsonOf(body, path), /too large/);
    t.ok(isCutOff(body));
  }
  const large = JSON.stringify('x'.repeat(5 << 20));
  await t.rejects(jsonOf(response([large]), `${pods}/p/proxy`), /too large/);
  t.equal((await jsonOf(response([large]), pods)).length, 5 << 20);
});

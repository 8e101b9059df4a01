import { createServer } from 'node:https';
import t, { type Test } from 'tap';
import { NodeRelease, UpgradeStep, UpgradesService } from '../../proto/generated/balsa/control/v1/upgrades.ts';
import { apiError } from '../apimachinery/api-error.ts';
import type { Node } from '../apimachinery/types/core-v1.ts';
import { nodes, serviceaccounts } from '../apimachinery/types/resources.ts';
import { FakeClient } from '../client/testing/fake-client.ts';
import { configFromArguments } from '../config/config.ts';
import { createLogger } from '../lib/logger.ts';
import { listenOnLoopback } from '../lib/testing/listen.ts';
import { askWitness } from '../node-loss/verdicts/witness.ts';
import { stalePods } from '../pki/ca-rotation/pods.ts';
import { loadOrCreatePki } from '../pki/pki.ts';
import { dialTcp } from '../transport/dial.ts';
import { startGrpcServer } from '../transport/grpc/server.ts';
import { GrpcError, grpcStatus } from '../transport/grpc/status.ts';
import { bodyOf } from './administrator-route.ts';
import { callNode, type KubeletDialer } from './call-node.ts';

const host = '127.0.0.1';
const logger = createLogger('test', 'silent');
const { cas, leaves } = await loadOrCreatePki(
  configFromArguments([`--data-dir=${t.testdir()}`, '--node-name=n', `--node-ip=${host}`]),
);
const ca = cas.ca.cert;
const { signal } = new AbortController();
const kubeletDialer: KubeletDialer = (_, address) => ({
  key: '',
  dial: () => dialTcp(address, signal),
  tls: { checkServerIdentity: () => undefined },
});
const accessAt = (apiPort = 0, controlPort = 0) => ({
  tls: { ca, ...leaves.admin },
  config: { apiPort, controlPort },
  kubeletDialer,
});

const member = { peerUrls: [`https://${host}:2380`] };
const step = UpgradeStep.create({ node: 'n' });
const take = (access: ReturnType<typeof accessAt>, node: typeof member | Node, timeoutMs = 30_000) =>
  callNode(access, node, UpgradesService.step, step, { timeoutMs });
const describe = (body: Buffer): Uint8Array =>
  NodeRelease.encode(NodeRelease.create({ version: `forwarded: ${UpgradeStep.decode(body).forwarded}` })).finish();

async function startServer(t: Test, unary: (body: Buffer) => Promise<Uint8Array> | Uint8Array, leaf = leaves.control) {
  const methods = new Map([[UpgradesService.step.path, { unary }]]);
  const server = await startGrpcServer({ host, port: 0, tls: { ca, ...leaf }, methods, maxMessageBytes: 1000, logger });
  t.teardown(server.stop);
  return { ...server, port: server.address.port };
}

async function startAgent(t: Test, answer: (path: string, body: Buffer) => [number, Uint8Array | string] | undefined) {
  const server = createServer({ ca, ...leaves.control, requestCert: true }, async (request, response) => {
    const reply = answer(request.url ?? '', await bodyOf(request));
    if (reply !== undefined) response.writeHead(reply[0]).end(reply[1]);
  });
  t.teardown(() => void server.close());
  const daemonEndpoints = { kubeletEndpoint: { Port: await listenOnLoopback(server) } };
  const addresses = [{ type: 'InternalIP', address: host }];
  return { metadata: { name: 'n' }, spec: {}, status: { addresses, daemonEndpoints } };
}

t.test('one method reaches both roles, and only a server is told not to pass it on', async (t) => {
  const { port } = await startServer(t, describe);
  const agent = await startAgent(t, (path, body) => (path === '/upgrade' ? [200, describe(body)] : [404, '']));
  t.equal((await take(accessAt(port), member)).version, 'forwarded: true');
  t.equal((await take(accessAt(), agent)).version, 'forwarded: false');
});

t.test('a server whose API port is closed is asked at its control port', async (t) => {
  const [control, api] = [await startServer(t, describe), await startServer(t, describe)];
  await api.stop();
  t.equal((await take(accessAt(api.port, control.port), member)).version, 'forwarded: true');
  await control.stop();
  await t.rejects(take(accessAt(api.port, control.port), member), { code: 503, message: RegExp(`:${api.port}$`) });
});

t.test("another certificate of the CA is not a server's", async (t) => {
  const { port } = await startServer(t, describe, leaves.apiserver);
  await t.rejects(take(accessAt(port), member), { reason: 'ServiceUnavailable', message: /balsa-control/ });
});

t.test("a server's failure is a refusal, or may be tried again", async (t) => {
  for (const [status, reason, code] of [
    [grpcStatus.invalidArgument, 'BadRequest', 400],
    [grpcStatus.unavailable, 'ServiceUnavailable', 503],
    [grpcStatus.unauthenticated, 'InternalError', 503],
  ] as const) {
    const { port } = await startServer(t, () => Promise.reject(new GrpcError(status, 'why')));
    await t.rejects(take(accessAt(port), member), { reason, code, message: /^why$/ });
  }
});

t.test('a silent node times out in the same words in both roles', async (t) => {
  const { port } = await startServer(t, () => new Promise(() => {}));
  const timedOut = apiError('ServiceUnavailable', 'it does not answer: timed out after 0.2 s');
  await t.rejects(take(accessAt(port), member, 200), timedOut);
  await t.rejects(take(accessAt(), await startAgent(t, () => undefined), 200), timedOut);
});

t.test("an agent's reply of very many entries is not decoded", async (t) => {
  const reply = NodeRelease.encode(NodeRelease.create({ problems: Array(10_001).fill('') })).finish();
  await t.rejects(take(accessAt(), await startAgent(t, () => [200, reply])), /more than 10000 entries/);
});

t.test('a witness that fails knows nothing, and only one without a reply is missing', async (t) => {
  const ask = (witness: Node) => askWitness(accessAt(), witness, ['a', 'b'], AbortSignal.timeout(5000));
  const knowing = await startAgent(t, (path, body) => [200, `${path} ${body}` === '/witness a\nb' ? 'silent\nx' : '']);
  t.strictSame(await ask(knowing), ['silent', 'unknown']);
  t.strictSame(await ask(await startAgent(t, () => [500, 'silent'])), ['unknown', 'unknown']);
  const silent = await startAgent(t, () => undefined);
  await t.rejects(askWitness(accessAt(), silent, ['a'], AbortSignal.timeout(200)), /does not answer/);
});

t.test("a node's list of stale pods is read up to a limit, and a deleted node has none", async (t) => {
  const client = new FakeClient();
  const pending = () => stalePods({ client, access: accessAt(), signal }, ['n'], { step: 's', keyId: 'k' })();
  t.strictSame(await pending(), []);

  let reply = JSON.stringify([{ namespace: 'shop', name: 'web', serviceAccount: 'default' }]);
  client.seed(nodes, await startAgent(t, (path) => [path === '/pod-credentials?step=s&keyId=k' ? 200 : 404, reply]));
  client.seed(serviceaccounts, { metadata: { namespace: 'shop', name: 'default' } });
  t.strictSame(await pending(), [{ name: 'pod shop/web' }]);

  reply = 'x'.repeat(17 << 20);
  t.match(await pending(), [{ name: 'the pods of n', reason: /is larger than/ }]);
});

import { createHash, X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { connect as connectTcp, createServer, Socket } from 'node:net';
import { join } from 'node:path';
import { pipeline } from 'node:stream';
import { connect, createServer as createTlsServer } from 'node:tls';
import t from 'tap';
import { JoinServerRequest, JoinService } from '../../../proto/generated/balsa/join/v1/join.ts';
import { secrets } from '../../apimachinery/types/resources.ts';
import { FakeClient } from '../../client/testing/fake-client.ts';
import { configFromArguments } from '../../config/config.ts';
import { createLogger } from '../../lib/logger.ts';
import { listenOnLoopback } from '../../lib/testing/listen.ts';
import { temporaryDirectory } from '../../lib/testing/temporary-directory.ts';
import { loadOrCreatePki } from '../../pki/pki.ts';
import { RemovedNodes } from '../../pki/removed-nodes.ts';
import { startGrpcServer } from '../../transport/grpc/server.ts';
import { GrpcError, grpcStatus } from '../../transport/grpc/status.ts';
import { createCa, issue } from '../../transport/tls/certificate.ts';
import { askServers } from './ask-servers.ts';
import { admittedRole, tokenKey } from './bootstrap-tokens.ts';
import { callJoinServer } from './join-call.ts';
import { joinedCluster } from './join-client.ts';
import { storeJoinSecrets } from './join-secrets.ts';
import { startJoinServer } from './join-server.ts';
import { channelBinding, serverProof } from './secret-proof.ts';
import { readTokenFile } from './token-file.ts';

const logger = createLogger('test', 'silent');
const directory = temporaryDirectory(t);
const host = '127.0.0.1';
let paths = 0;
const newPath = () => join(directory, String(paths++));
function file(content: string | Buffer): string {
  const path = newPath();
  writeFileSync(path, content);
  return path;
}
const strong = (seed: string) => createHash('sha256').update(seed).digest('hex');
const read = (tokenFile: string) => readTokenFile({ tokenFile }, 'agent');
const [ofAgents, ofServers, other] = ['agents', 'servers', 'other'].map((seed) => file(strong(seed)));
const configOf = (...flags: string[]) =>
  configFromArguments([`--data-dir=${newPath()}`, '--node-name=n2', '--node-ip=10.9.8.2', ...flags]);
const joinAt = (port: number, flags: string[], startup = {}) =>
  joinedCluster(configOf(`--join=${host}:${port}`, ...flags), logger, startup);
const asAgent = (path: string) => [`--token-file=${path}`];
const asServer = (path: string) => ['--role=server', `--server-token-file=${path}`];
const store = (client, tokenFile: string, serverTokenFile = '', isReadableInEtcd = false) =>
  storeJoinSecrets({ files: { tokenFile, serverTokenFile }, client, isReadableInEtcd, logger });

const config = configOf('--node-name=n1', '--node-ip=10.9.8.1');
const pki = await loadOrCreatePki(config);
const client = new FakeClient();
await store(client, ofAgents, ofServers);
const server = await startJoinServer({
  listen: { host, port: 0 },
  config,
  pki,
  client,
  removedNodes: new RemovedNodes(newPath(), logger),
  store: { clusterId: 1n, store: { members: async () => [] }, membership: { add: async () => ({ id: 2n }) } },
  logger,
});
t.teardown(() => server.stop());

function listen(t, listener): Promise<number> {
  t.teardown(() => void listener.close());
  return listenOnLoopback(listener);
}

async function mockServer(t, { path }, unary): Promise<number> {
  const [tls, methods] = [{ ...pki.leaves.control, ca: null }, new Map([[path, { unary }]])];
  const mock = await startGrpcServer({ host, port: 0, tls, methods, maxMessageBytes: 1024, logger });
  t.teardown(mock.stop);
  return mock.address.port;
}

t.test('a weak or shared secret is refused before there is a cluster', async (t) => {
  const create = (...flags: string[]) => joinedCluster(configOf(...flags), logger);
  for (const weak of ['', 'hunter2', 'password'.repeat(8), 'abcdefghijklmnopqrstuvwxyz0123456789'])
    await t.rejects(create(...asAgent(file(weak))), /--token-file: .* too weak.*openssl rand/);
  await t.rejects(create(...asAgent(file(`# ours\n${strong('')}`))), /one line/);
  await t.rejects(create(...asAgent(newPath())), /--token-file: cannot read/);
  await t.rejects(create(...asAgent(ofAgents), ...asServer(ofAgents)), /a secret of their own/);
  await t.rejects(create(...asAgent(file(`abc123.0123456789abcdef@sha256:${strong('')}`))), /with --join/);
  t.equal(await create('--token=weak'), undefined, '--token without --join starts');
});

t.test('a secret stands for the same token in every release and encoding', async (t) => {
  const text = `\ufeff${strong('agents')}\r\n`;
  for (const encoding of ['utf8', 'utf16le']) t.match(read(file(Buffer.from(text, encoding))), { id: '8izi7u' });
});

t.test('each secret admits its own role', async (t) => {
  t.match(await joinAt(server.port, asServer(ofServers)), { store: { memberId: 2 } });
  await t.rejects(joinAt(server.port, asServer(ofAgents)), /not this cluster's for servers/);
  await t.rejects(joinAt(server.port, ['--role=server', ...asAgent(ofAgents)]), /a secret of their own/);
  await t.rejects(joinAt(server.port, asAgent(other)), /not this cluster's for agents/);
});

t.test('a node waits for its server, until it is stopped', async (t) => {
  let isUp = false;
  const port = await listen(
    t,
    createServer((socket) =>
      isUp ? pipeline(socket, connectTcp(server.port, host), socket, () => {}) : socket.destroy(),
    ),
  );
  const stop = new AbortController();
  await t.rejects(joinAt(port, asAgent(ofAgents), { signal: stop.signal, onWaiting: () => stop.abort() }), {
    name: 'AbortError',
  });
  const onWaiting = (status: string) => {
    t.match(status, /^waiting for the server 127/);
    isUp = true;
  };
  t.match(await joinAt(port, asAgent(ofAgents), { onWaiting }), { role: ['agent'] });
});

t.test("a proof is void in another TLS session, even with the server's certificate", async (t) => {
  const ALPNProtocols = ['h2'];
  const relay = createTlsServer({ ...pki.leaves.control, ALPNProtocols }, (socket) =>
    pipeline(socket, connect({ host, port: server.port, ALPNProtocols, rejectUnauthorized: false }), socket, () => {}),
  );
  await t.rejects(joinAt(await listen(t, relay), asAgent(ofAgents)), /not this cluster's for agents/);
});

t.test('there is no proof without a TLS 1.3 session', async (t) => {
  const port = await listen(t, createTlsServer({ ...pki.leaves.control }));
  const older = connect({ host, port, maxVersion: 'TLSv1.2', rejectUnauthorized: false });
  await once(older, 'secureConnect');
  for (const socket of [undefined, new Socket(), older])
    t.throws(() => channelBinding(socket), /no open TLS 1.3 session/);
  older.end();
});

t.test("a joining server believes neither the agents' secret nor its own proof", async (t) => {
  const { requestDeserialize, responseSerialize } = JoinService.proveSecret;
  const answers = [
    (_, { socket }) => serverProof(read(ofAgents).proofKey, channelBinding(socket), 'ab'),
    (request) => requestDeserialize(request).proof,
  ];
  const unary = (...call) => responseSerialize({ caHash: 'ab', proof: answers.pop()(...call) });
  const port = await mockServer(t, JoinService.proveSecret, unary);
  for (const _ of [...answers])
    await t.rejects(joinAt(port, [...asServer(ofServers), ...asAgent(ofAgents)]), /did not prove/);
});

const askAt = (port: number, ca: string) =>
  askServers({ servers: [`https://${host}:${port}`] }, ca, (call) =>
    call(JoinService.checkReplaced, { clusterId: 7n }),
  );

t.test('a request that is too large is refused', async (t) => {
  const request = JoinServerRequest.create({ token: 'x'.repeat(300_000) });
  await t.rejects(
    callJoinServer({ host, port: server.port }, pki.cas.ca.cert, (call) => call(JoinService.joinServer, request)),
    /larger than/,
  );
});

t.test("another CA and a wrong clock are told by the handshake, not by a server's words", async (t) => {
  for (const name of [new X509Certificate(pki.cas.ca.cert).subject.slice(3), 'other'])
    await t.rejects(askAt(server.port, (await createCa(name, new Date())).cert), { name: 'UnknownCaError' });
  const leaf = { commonName: 'n1', names: ['balsa-control'], usages: ['server'], days: 1 };
  for (const days of [-2, 2]) {
    const pair = await issue(pki.cas.ca, leaf, new Date(Date.now() + days * 86_400_000));
    await t.rejects(askAt(await listen(t, createTlsServer(pair)), pki.cas.ca.cert), /the time of this host's clock/);
  }
  const details = 'etcd: self-signed certificate; certificate has expired';
  const port = await mockServer(t, JoinService.checkReplaced, () =>
    Promise.reject(new GrpcError(grpcStatus.unavailable, details)),
  );
  await t.rejects(askAt(port, pki.cas.ca.cert), /^no server answers \(etcd: /);
});

t.test('a node waits while the server is unavailable, but not after another failure', async (t) => {
  const errors = [new GrpcError(grpcStatus.unavailable, 'busy'), new GrpcError(grpcStatus.internal, 'broken')];
  const port = await mockServer(t, JoinService.proveSecret, () => Promise.reject(errors.shift()));
  await t.rejects(joinAt(port, asAgent(ofAgents)), /broken/);
});

t.test('a new secret replaces the old, and no file brings back one that has ended', async (t) => {
  const client = new FakeClient();
  const tokens = [ofAgents, ofServers, other].map(read);
  const roles = () =>
    Promise.all(tokens.map(async ({ id, secret }) => (await admittedRole(client, `${id}.${secret}`))?.role));
  t.match(await store(client, ofAgents, ofServers, true), /anyone who can read etcd/);
  t.match(await store(client, file('weak'), ofAgents), /too weak.*holds the agents' secret/);
  t.strictSame(await roles(), ['agent', undefined, undefined]);
  t.equal(await store(client, newPath(), ofServers), undefined);
  t.strictSame(await roles(), ['agent', 'server', undefined]);
  await store(client, other);
  t.strictSame(await roles(), [undefined, 'server', 'agent']);
  await client.delete(secrets, tokenKey(tokens[1].id));
  await store(client, ofAgents, ofServers);
  t.strictSame(await roles(), [undefined, undefined, 'agent']);
});

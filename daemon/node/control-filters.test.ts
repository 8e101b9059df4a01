// The control API's calls pass the filters of a real API server. The methods are this file's own.
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { connect, type OutgoingHttpHeaders } from 'node:http2';
import { connect as connectTcp } from 'node:net';
import { join } from 'node:path';
import { connect as connectTls } from 'node:tls';
import t from 'tap';
import { ApiCallFilters, type ServingApi } from '../api/filters/call-filters.ts';
import { newCa } from '../api/testing/certificates.ts';
import { startTestingServer } from '../api/testing/server.ts';
import { clusterrolebindings, serviceaccounts } from '../apimachinery/types/resources.ts';
import { serveService } from '../control-api/serve-call.ts';
import { createLogger } from '../lib/logger.ts';
import { until } from '../lib/testing/eventually.ts';
import { temporaryDirectory } from '../lib/testing/temporary-directory.ts';
import { administrative, duplex, streaming, unary } from '../rpc/call-adapters.ts';
import { frame, Unframer } from '../transport/grpc/framing.ts';
import { startGrpcServer } from '../transport/grpc/server.ts';
import { grpcStatus } from '../transport/grpc/status.ts';
import { administrator } from './identities.ts';

const logger = createLogger('test', 'silent');
const directory = temporaryDirectory(t);
const audit = { logPath: join(directory, 'audit.log'), policyFile: join(directory, 'policy.json') };
const rules = [{ level: 'None', users: ['unrecorded'] }, { level: 'RequestResponse' }];
writeFileSync(audit.policyFile, JSON.stringify({ apiVersion: 'audit.k8s.io/v1', kind: 'Policy', rules }));

let serving: ServingApi | undefined;
const server = await startTestingServer({
  settings: {
    audit,
    onServing: (api) => {
      serving = api;
    },
  },
});
const client = server.api.clientFor(administrator);
const removed = new Set<string>();
const trust = { clientCa: server.ca, isRevoked: ({ node }) => removed.has(node) };
const filters = new ApiCallFilters({ trust, api: () => serving, audit: () => audit, logger });

let betweenReplies = (): void => {};
const reviewPath = '/apis/authentication.k8s.io/v1/selfsubjectreviews';
const handlers = {
  WhoAmI: unary(
    async (caller) => (await caller.json({ method: 'POST', path: reviewPath, body: '{}' })).value.status.userInfo,
  ),
  Keys: administrative('read keys', async () => ({ key: 'top-secret' })),
  Echo: duplex(async (_, { requests, send }) => {
    for await (const request of requests) await send(request);
  }),
  Hold: duplex(async (_, { requests, signal }) => {
    await requests.next();
    await once(signal, 'abort');
  }),
  Watch: streaming(async function* (caller, _, signal) {
    const { body } = await caller.stream({ method: 'GET', path: '/api/v1/serviceaccounts?watch=1', signal });
    for await (const chunk of body) yield String(chunk);
  }),
  Twice: streaming(async function* () {
    yield 'before';
    betweenReplies();
    yield 'after';
  }),
};
const encode = (value: unknown): Buffer => Buffer.from(JSON.stringify(value));
const definitions = Object.keys(handlers).map((name) => [
  name,
  {
    path: `/test/${name}`,
    responseStream: ['Echo', 'Twice', 'Watch'].includes(name),
    requestDeserialize: JSON.parse,
    responseSerialize: encode,
  },
]);
const control = await startGrpcServer({
  host: '127.0.0.1',
  port: 0,
  tls: { ...server.servingCertificate('127.0.0.1'), ca: server.ca },
  methods: new Map(serveService(Object.fromEntries(definitions), handlers, { filters, logger })),
  methodsAuthenticate: true,
  maxMessageBytes: 4 << 20,
  logger,
});
t.teardown(async () => {
  await control.stop();
  await filters.stop();
  await server.stop();
});

const clientAddress = '127.0.0.7';
const address = `https://127.0.0.1:${control.address.port}`;

function clientOf(pair: object, metadata: OutgoingHttpHeaders = {}) {
  const session = connect(address, { ca: server.ca, ...pair, localAddress: clientAddress, maxSessionMemory: 500 }).on(
    'error',
    () => {},
  );
  function open(method: string) {
    const stream = session.request({
      ':method': 'POST',
      ':path': `/test/${method}`,
      'content-type': 'application/grpc',
      ...metadata,
    });
    const result = { status: Number.NaN, message: '', replies: [] };
    const unframer = new Unframer(1 << 20, (message) => result.replies.push(JSON.parse(message.toString())));
    const readStatus = (headers) =>
      Object.assign(result, { status: Number(headers['grpc-status']), message: headers['grpc-message'] });
    stream
      .on('response', readStatus)
      .on('trailers', readStatus)
      .on('data', (chunk) => unframer.push(chunk))
      .on('error', () => {});
    return { stream, result, ended: new Promise((resolve) => stream.on('end', () => resolve(result))) };
  }
  function call(method: string, request: object = {}) {
    const { stream, ended } = open(method);
    stream.end(frame(encode(request)));
    return ended;
  }
  return { open, call, session };
}

async function tokenOf(name: string): Promise<OutgoingHttpHeaders> {
  const key = { namespace: 'default', name };
  await client.create(serviceaccounts, { metadata: key });
  const request = { apiVersion: 'authentication.k8s.io/v1', kind: 'TokenRequest', spec: {} };
  const { status } = await client.createSubresource(serviceaccounts, key, 'token', request);
  return { authorization: `Bearer ${status.token}` };
}

const events = () =>
  readFileSync(audit.logPath, 'utf8')
    .split('\n')
    .slice(0, -1)
    .map((line) => JSON.parse(line));
async function recordOf(username: string | undefined, uri: string) {
  const find = () =>
    events().find(
      ({ user, requestURI, stage }) => user.username === username && requestURI === uri && stage === 'ResponseComplete',
    );
  await until(() => find() !== undefined);
  return find();
}
const master = (name: string) => server.clientCertificate(name, ['system:masters']);
const unauthenticated = { status: grpcStatus.unauthenticated };

t.test("a token's user reaches the API with its whole identity and its address", async (t) => {
  const username = 'system:serviceaccount:default:robot';
  const { replies } = await clientOf({}, await tokenOf('robot')).call('WhoAmI');
  t.match(replies, [{ username, uid: /./, extra: { 'authentication.kubernetes.io/credential-id': [/^JTI=/] } }]);
  for (const uri of ['/test/WhoAmI', reviewPath])
    t.same((await recordOf(username, uri)).sourceIPs, [clientAddress], uri);
});

t.test('a call is refused before it has sent its request', async (t) => {
  removed.add('gone');
  t.match(await clientOf({}).open('WhoAmI').ended, unauthenticated);
  for (const authorization of ['Bearer unknown', 'Basic YTpi'])
    t.match(await clientOf({}, { authorization }).open('WhoAmI').ended, unauthenticated);
  t.match(
    await clientOf(server.clientCertificate('system:node:gone', ['system:nodes'])).open('WhoAmI').ended,
    unauthenticated,
  );
  t.match(await clientOf(server.clientCertificate('jane', [])).open('Keys').ended, {
    status: grpcStatus.permissionDenied,
  });
  t.equal((await recordOf(undefined, '/test/WhoAmI')).responseStatus.code, 401);
  t.equal((await recordOf('jane', '/test/Keys')).responseStatus.code, 403);
});

t.test('impersonation needs the right to it, and replaces the rights of the caller', async (t) => {
  const asJoe = {
    'impersonate-user': 'joe',
    'impersonate-group': ['a', 'b,c'],
    'impersonate-uid': '7',
    'impersonate-extra-site': 'x',
  };
  const boss = clientOf(master('boss'), asJoe);
  t.same((await boss.call('WhoAmI')).replies, [
    { username: 'joe', uid: '7', groups: ['a', 'b,c', 'system:authenticated'], extra: { site: ['x'] } },
  ]);
  t.match(await boss.call('Keys'), { status: grpcStatus.permissionDenied });
  for (const uri of ['/test/WhoAmI', reviewPath])
    t.equal((await recordOf('boss', uri)).impersonatedUser.username, 'joe');

  const asMaster = { ...(await tokenOf('climber')), 'impersonate-user': 'x', 'impersonate-group': 'system:masters' };
  t.match(await clientOf({}, asMaster).call('Keys'), {
    status: grpcStatus.permissionDenied,
    message: /cannot impersonate/,
  });
});

t.test('white space in a group is not trimmed on the way to the API', async (t) => {
  const { replies } = await clientOf(server.clientCertificate('jane', ['system:masters '])).call('WhoAmI');
  t.same(replies[0].groups, ['system:masters ', 'system:authenticated']);
});

t.test('the audit log follows its policy, and has the target of a call but no message', async (t) => {
  await clientOf(master('unrecorded')).call('Keys');
  await clientOf(master('copier')).call('Keys', { node: 'n1', token: 'top-secret' });
  t.same((await recordOf('copier', '/test/Keys')).annotations, { 'call.balsa.io/node': 'n1' });
  t.notOk(/top-secret|unrecorded/.test(readFileSync(audit.logPath, 'utf8')));
});

t.test('a revoked token ends a silent call, and one that has held back its request', async (t) => {
  const leaver = clientOf({}, await tokenOf('leaver'));
  const [heldBack, silent] = [leaver.open('WhoAmI'), leaver.open('Echo')];
  silent.stream.write(frame(encode({})));
  await once(silent.stream, 'data');

  await client.delete(serviceaccounts, { namespace: 'default', name: 'leaver' });
  t.match(await silent.ended, unauthenticated);
  heldBack.stream.end(frame(encode({})));
  t.match(await heldBack.ended, unauthenticated);
});

t.test('a call ends with the right to what it streams, although its token stays valid', async (t) => {
  const reader = clientOf({}, await tokenOf('reader'));
  await client.create(clusterrolebindings, {
    metadata: { name: 'reader' },
    roleRef: { apiGroup: 'rbac.authorization.k8s.io', kind: 'ClusterRole', name: 'cluster-admin' },
    subjects: [{ kind: 'ServiceAccount', namespace: 'default', name: 'reader' }],
  });
  const { stream, ended } = reader.open('Watch');
  stream.end(frame(encode({})));
  await once(stream, 'data');

  await client.delete(clusterrolebindings, { name: 'reader' });
  t.match(await ended, { status: grpcStatus.permissionDenied, message: /the session was ended: .* cannot watch/ });
});

t.test("a removed node's watch gets no further reply", async (t) => {
  betweenReplies = () => removed.add('n2');
  const result = await clientOf(server.clientCertificate('system:node:n2', ['system:nodes'])).call('Twice');
  t.same(result, { ...unauthenticated, message: 'the node n2 was removed from the cluster', replies: ['before'] });
});

t.test('a connection from before a rotation gets no further reply, and makes no further call', async (t) => {
  t.teardown(() => {
    trust.clientCa = server.ca;
  });
  const next = newCa('next').cert;
  const admin = clientOf(server.admin);
  betweenReplies = () => {
    trust.clientCa = next + server.ca;
  };
  t.same((await admin.call('Twice')).replies, ['before', 'after']);
  betweenReplies = () => {
    trust.clientCa = next;
  };
  t.same((await admin.call('Twice')).replies, ['before']);
  t.match(await admin.call('Keys'), { ...unauthenticated, message: /the CAs were rotated/ });
});

t.test("unfinished requests are bounded in size and in sum, and cost no other user's call", async (t) => {
  const hoarder = clientOf(server.clientCertificate('hoarder', []));
  t.teardown(() => hoarder.session.destroy());
  const bystander = clientOf(server.clientCertificate('bystander', [])).open('Echo');
  bystander.stream.write(frame(encode({})));
  await once(bystander.stream, 'data');

  const tooLarge = hoarder.open('WhoAmI');
  tooLarge.stream.write(frame(Buffer.alloc(5e6)).subarray(0, 5));
  t.match(await tooLarge.ended, { status: grpcStatus.resourceExhausted });

  const unfinished = frame(Buffer.alloc(4e6)).subarray(0, -1);
  const calls = Array.from({ length: 16 }, () => hoarder.open('WhoAmI'));
  for (const { stream } of calls) stream.write(unfinished);
  await until(() => calls.filter(({ result }) => result.status === grpcStatus.resourceExhausted).length >= 4);
  bystander.stream.end();
  t.match(await bystander.ended, { status: grpcStatus.ok });
});

t.test('a request counts with the memory that it takes once it is decoded', async (t) => {
  const request = { elements: new Array(1_100_000).fill(0) };
  const user = clientOf(server.clientCertificate('inflater', []));
  const calls = [user.open('Hold'), user.open('Hold')];
  for (const { stream } of calls) stream.write(frame(encode(request)));
  t.match(await Promise.race(calls.map(({ ended }) => ended)), { status: grpcStatus.resourceExhausted });
});

t.test('without the API server a certificate still works and is recorded, and a token is told to wait', async (t) => {
  const token = await tokenOf('early');
  serving = undefined;
  const rescuer = clientOf(master('rescuer'));
  t.match(await rescuer.call('Keys'), { status: grpcStatus.ok });
  t.equal((await recordOf('rescuer', '/test/Keys')).responseStatus.code, 200);
  t.match(await rescuer.call('WhoAmI'), { status: grpcStatus.unavailable, message: /quorum/ });
  t.match(await clientOf({}, token).call('Keys'), { status: grpcStatus.unavailable, message: /client certificate/ });
});

t.test('a stop ends although a client is suspended, and closes a connection that is in its handshake', async (t) => {
  const silent = connectTcp(control.address);
  await once(silent, 'connect');
  const suspended = connectTls({ ...control.address, ca: server.ca, ALPNProtocols: ['h2'], allowHalfOpen: true });
  t.teardown(() => void suspended.destroy());
  await once(suspended, 'data');
  await t.resolves(Promise.all([control.stop(), once(silent, 'close')]));
});

import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { createServer as createHttpServer } from 'node:http';
import { syncBuiltinESMExports } from 'node:module';
import net, { createServer, type Server as TcpServer } from 'node:net';
import { join } from 'node:path';
import { mock } from 'node:test';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { createServer as createTlsServer } from 'node:tls';
import { Server, status } from '@grpc/grpc-js';
import t from 'tap';
import { type KubeconfigContext, writeKubeconfig } from '../../daemon/client/kubeconfig.ts';
import { listenOnLoopback } from '../../daemon/lib/testing/listen.ts';
import { type GrpcServerTls, serverCredentials } from '../../daemon/pki/testing/grpc-credentials.ts';
import { createCa, issue } from '../../daemon/transport/tls/certificate.ts';
import { ControlService, type StatusRequest, StatusResponse } from '../../proto/generated/balsa/control/v1/control.ts';
import { exitCodeOf } from '../command-line/exit-codes.ts';
import { connectToSource, sourceContext } from '../migrate/export/source-api.ts';
import { connect } from './connection.ts';

const inDays = (days: number) => new Date(Date.now() + days * 86_400_000);
const [ca, otherCa] = [await createCa('kubernetes', inDays(-9)), await createCa('kubernetes', inDays(-9))];
const user = (signer = ca, days = 0) => issue(signer, { commonName: 'ann', usages: ['client'], days: 1 }, inDays(days));
const serving = (name: string, signer = ca, days = 0) =>
  issue(signer, { commonName: name, names: [name], usages: ['server'], days: 1 }, inDays(days));
const ann = await user();
const directory = t.testdir();

async function portOf(server: TcpServer): Promise<number> {
  server.on('connection', (socket) => socket.on('error', () => {}).unref());
  return listenOnLoopback(server.unref());
}

/** Without `answer`, the server lacks the control API's methods. */
function grpcServer(tls: GrpcServerTls, answer?: { code: status; details: string }): Promise<number> {
  const server = new Server();
  if (answer)
    server.addService(
      { status: ControlService.status },
      { status: (_: unknown, done: (error: object) => void) => done(answer) },
    );
  return serve(server, tls);
}

function serve(server: Server, tls: GrpcServerTls): Promise<number> {
  const injector = server.createConnectionInjector(serverCredentials(tls));
  t.teardown(() => server.forceShutdown());
  return portOf(createServer((socket) => injector.injectConnection(socket)));
}

const controlTls = { ...(await serving('balsa-control')), clientCa: ca.cert };
const control = await grpcServer(controlTls, { code: status.UNAVAILABLE, details: 'busy' });
const at = (port: number) => ({ server: `https://127.0.0.1:${port}` });
const api = await portOf(createTlsServer(await serving('kubernetes')));
const plain = await portOf(createHttpServer());
// The port of a client: nothing can listen there meanwhile.
const holder = net.connect(await portOf(createServer()), '127.0.0.1').unref();
await once(holder, 'connect');
const closed = holder.localPort!;

// The usual ports may be in use on this host.
const usualPorts = new Map([6440, 10250].map((port) => [port, closed]));
const realConnect = net.connect;
t.capture(net, 'connect', (to: net.TcpNetConnectOpts, listener?: () => void) =>
  realConnect({ ...to, port: usualPorts.get(to.port) ?? to.port }, listener),
);
syncBuiltinESMExports();

let files = 0;
function kubeconfigWith(changes: Partial<KubeconfigContext>): string {
  const path = join(directory, String(files++));
  const context = { ...at(control), controlPort: closed, ca: ca.cert, ...ann, ...changes };
  writeFileSync(path, writeKubeconfig('balsa', 'ann', context));
  return path;
}

async function failure(changes: Partial<KubeconfigContext>, port?: number): Promise<string> {
  try {
    using client = connect({ kubeconfig: kubeconfigWith(changes), ...(port && { server: `127.0.0.1:${port}` }) });
    await client.status({});
    return 'no failure';
  } catch (error) {
    return `${exitCodeOf(error)} ${(error as Error).message}`;
  }
}

t.test('each cause has its own report, and its exit code', async (t) => {
  const refusing = await grpcServer(controlTls, { code: status.UNAUTHENTICATED, details: 'the node was removed' });
  const serverOf = async (days: number) => portOf(createTlsServer(await serving('balsa-control', ca, days)));
  const cases: [RegExp, Partial<KubeconfigContext>, number?][] = [
    [/^5 busy$/, {}],
    [/^5 busy$/, { server: `https://localhost:${control}` }],
    [/^5 busy$/, { ...at(closed), controlPort: control }],
    [/^5 busy$/, at(closed), control],
    [/^5 cannot connect to 127.0.0.1:\d+: nothing listens/, at(closed)],
    [new RegExp(`from --server.*\nhint: .* use --server 127.0.0.1:${control}$`), {}, closed],
    [/^5 .*not Balsa's control API: .*"CN=kubernetes", of the kubeconfig's CA/, {}, api],
    [/^5 .*not Balsa's control API: .* of an unknown CA/, { ca: otherCa.cert }, api],
    [/^5 .*does not speak TLS/, {}, plain],
    [/^1 the server is too old for this .*does not implement/, {}, await grpcServer(controlTls)],
    [
      /^5 .*wrong CA.*\n.*context "ann@balsa" of the kubeconfig .* \(from --kubeconfig\)\n.*rotation/,
      { ca: otherCa.cert },
    ],
    [/^5 .*the server's certificate expired on .*\n.*\nhint: .*clock/, {}, await serverOf(-3)],
    [/^5 .*the server's certificate is not valid before/, {}, await serverOf(3)],
    [/^5 .*refuses the credential: .*"CN=ann" expired on .*\n.*\nhint: .*get a new kubeconfig/, await user(ca, -3)],
    [/^5 .*refuses the credential: .* is not valid before .* clock says/, await user(ca, 3)],
    [/^5 .*refuses the credential: .* signed by another CA/, await user(otherCa)],
    [/^5 .*refuses the credential: .* lacks the usage/, await serving('ann')],
    [/^4 the server refuses the credential: the node was removed\nnote: .*kubeconfig/, {}, refusing],
    [/^5 .*certificate-authority is not a PEM certificate/, { ca: 'text' }],
    [/^1 .*client-key does not belong/, { key: otherCa.key }],
    [/^1 .*is not a URL/, { server: '127.0.0.1:6443' }],
  ];
  for (const [report, changes, port] of cases) t.match(await failure(changes, port), report);
  t.throws(() => connect({ kubeconfig: directory }), /\(from --kubeconfig\): it is a directory/);
  usualPorts.set(10250, await portOf(createTlsServer(await serving('agent'))));
  t.match(await failure(at(closed)), /hint: that host runs a kubelet, but no API/);
});

t.test('a timeout on a server that has no leader', async (t) => {
  const server = new Server();
  type Done = (error: object | null, reply?: StatusResponse) => void;
  const leaderless = StatusResponse.create({ store: { leaderId: 0n }, members: [{ name: 'a' }, { name: 'b' }] });
  const answer = ({ request }: { request: StatusRequest }, done: Done) =>
    request.withoutWorkloads ? done(null, leaderless) : done({ code: status.DEADLINE_EXCEEDED, details: 'Timeout' });
  server.addService({ status: ControlService.status }, { status: answer });
  t.match(await failure(at(await serve(server, controlTls))), /^5 .*no quorum.* a majority of a, b \(Timeout\)\n/);
});

t.test('a server of another CA is shown no certificate', async (t) => {
  const shown: unknown[] = [];
  const tls = { ...(await serving('balsa-control', otherCa)), requestCert: true, rejectUnauthorized: false };
  const server = createTlsServer(tls, (socket) => shown.push(socket.getPeerCertificate()?.subject));
  t.match(await failure(at(await portOf(server))), /wrong CA/);
  await new Promise((resolve) => server.close(resolve));
  t.same(shown.filter(Boolean), []);
});

t.test('no call reaches a server of another CA', async (t) => {
  let calls = 0;
  const server = new Server();
  const count = (_: unknown, done: (error: object) => void) => done({ details: `call ${++calls}` });
  server.addService({ status: ControlService.status }, { status: count });
  t.match(
    await failure({ token: 'token', ...at(await serve(server, await serving('balsa-control', otherCa))) }),
    /wrong CA/,
  );
  t.equal(calls, 0);
});

t.test('a command does not wait for ever for a server that is frozen', async (t) => {
  mock.timers.enable({ apis: ['setInterval'] });
  t.teardown(() => mock.timers.reset());
  let connections = 0;
  const sockets: { destroy(): void }[] = [];
  t.teardown(() => sockets.map((socket) => socket.destroy()));
  const server = createServer((socket) => {
    sockets.push(socket);
    socket.once('data', async () => {
      connections++;
      await nextTurn();
      mock.timers.tick(10_000);
    });
  });
  t.match(await failure(at(await portOf(server))), /^5 .*accepts connections, but nothing answers/);
  t.equal(connections, 2, 'the call and the probe');
});

t.test('the API of a cluster that is moved', async (t) => {
  const read = (changes: Partial<KubeconfigContext>) =>
    connectToSource(sourceContext(kubeconfigWith(changes), undefined)).bytes('/version');
  const server = `https://127.0.0.1:${api}`;
  await t.rejects(read(at(closed)), /nothing listens.*\n.*"ann@balsa".*\nhint: the old cluster must be running/);
  await t.rejects(read({ server }), /lacks the name 127.0.0.1: it has "DNS:kubernetes"\n.*\n.*tls-san\+=/);
  await t.rejects(read({ server, ca: otherCa.cert }), /unknown CA/);
});

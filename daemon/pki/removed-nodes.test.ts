import { once } from 'node:events';
import { existsSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { connect, type TLSSocket } from 'node:tls';
import t from 'tap';
import { createSharedInformers } from '../client/shared-informers.ts';
import { FakeClient } from '../client/testing/fake-client.ts';
import { configFromArguments } from '../config/config.ts';
import { createLogger } from '../lib/logger.ts';
import { temporaryDirectory } from '../lib/testing/temporary-directory.ts';
import { startGrpcServer } from '../transport/grpc/server.ts';
import { backdateMs } from '../transport/tls/certificate.ts';
import { live } from '../transport/tls/live.ts';
import { loadOrCreatePki, type Pki } from './pki.ts';
import { RemovedNodes, revokeCertificatesOf, writeRemovedNodes } from './removed-nodes.ts';

const logger = createLogger('test', 'silent');
const directory = temporaryDirectory(t);
const pkiOf = (name: string): Promise<Pki> =>
  loadOrCreatePki(configFromArguments(['--data-dir', directory, '--node-name', name, '--node-ip', '127.0.0.1']));

t.test('a server that was removed is cut off, and refused after a restart too', async (t) => {
  // They share the CAs; what the one had is in memory.
  const removed = (await pkiOf('n2')).leaves;
  const kept = { ...removed };
  const { cas, leaves } = await pkiOf('n1');
  t.not(leaves['etcd/server'].cert, kept['etcd/server'].cert);
  const client = new FakeClient();
  const informers = createSharedInformers(client, logger);
  t.teardown(() => informers.stop());
  const file = join(directory, 'removed-nodes.json');

  const serve = async (removedNodes: RemovedNodes): Promise<number> => {
    const server = await startGrpcServer({
      ...{ host: '127.0.0.1', port: 0, methods: new Map(), maxMessageBytes: 1024, logger },
      tls: live({
        cert: () => leaves['etcd/server'].cert,
        key: () => leaves['etcd/server'].key,
        ca: () => cas['etcd/ca'].cert,
        revocations: () => removedNodes.revocations,
        renewals: () => removedNodes.changes,
      }),
    });
    t.teardown(() => server.stop());
    return server.address.port;
  };
  const opened = async (port: number, pair: { cert: string; key: string }): Promise<TLSSocket> => {
    const socket = connect({ host: '127.0.0.1', port, ca: cas['etcd/ca'].cert, ...pair });
    t.teardown(() => void socket.destroy());
    await once(socket, 'secureConnect');
    socket.on('error', () => {}); // A reset is an end, too.
    return socket;
  };
  /** The status line of an answer, or `closed`. */
  const answer = (socket: TLSSocket): Promise<string> =>
    new Promise((resolve) => {
      socket.once('data', (data) => resolve(String(data).split('\r\n')[0] ?? ''));
      socket.once('close', () => resolve('closed'));
      socket.write('GET / HTTP/1.1\r\nhost: n1\r\n\r\n');
    });

  const removedNodes = new RemovedNodes(file, logger);
  removedNodes.follow(informers);
  await informers.start();
  const port = await serve(removedNodes);
  const open = await opened(port, kept['etcd/server']);
  t.equal(await answer(open), 'HTTP/1.1 404 Not Found');
  const cutOff = new Promise((resolve) => open.once('close', resolve));
  await revokeCertificatesOf(client, 'n2');
  await cutOff;

  const restarted = await serve(new RemovedNodes(file, logger));
  for (const each of [port, restarted]) {
    for (const name of ['etcd/server', 'etcd/peer', 'etcd/healthcheck-client'] as const)
      t.equal(await answer(await opened(each, kept[name])), 'closed', name);
    t.equal(await answer(await opened(each, leaves['etcd/peer'])), 'HTTP/1.1 404 Not Found', 'others are served');
  }
});

t.test('a damaged file is no reason not to start', async (t) => {
  const file = join(directory, 'damaged.json');
  writeFileSync(file, '{"n2": ');
  t.equal(new RemovedNodes(file, logger).revocations.size, 0);
  t.ok(existsSync(file));
});

t.test('a node that has joined anew is not taken for the one removed, though clocks differ', async (t) => {
  const file = join(directory, 'rejoined.json');
  writeRemovedNodes(file, { n3: '2026-05-01T12:00:00Z' });
  const removedNodes = new RemovedNodes(file, logger);
  const validFrom = (now: string): number => removedNodes.issuingTime('n3', new Date(now)).getTime() - backdateMs;
  const isRevoked = (now: string) => removedNodes.isRevoked({ node: 'n3', validFrom: validFrom(now) });
  t.equal(removedNodes.isRevoked({ node: 'n3', validFrom: Date.parse('2026-05-01T11:50:00Z') }), true);
  t.equal(isRevoked('2026-05-01T11:57:00Z'), false, 'by a clock that is three minutes behind');
  t.equal(isRevoked('2026-05-01T12:00:00Z'), false);
  t.equal(validFrom('2026-05-02T00:00:00Z'), Date.parse('2026-05-02T00:00:00Z') - backdateMs);
});

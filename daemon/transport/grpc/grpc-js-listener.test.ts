import { once } from 'node:events';
import { connect } from 'node:net';
import { connect as connectTls } from 'node:tls';
import { Server, ServerCredentials } from '@grpc/grpc-js';
import t from 'tap';
import { newCa, servingCertificate } from '../../api/testing/certificates.ts';
import { createLogger } from '../../lib/logger.ts';
import { listenForGrpcJs } from './grpc-js-listener.ts';

t.test('a stop ends although a client is suspended, and closes a connection that is in its handshake', async (t) => {
  const ca = newCa('test');
  const { cert, key } = servingCertificate(ca, 'IP:127.0.0.1');
  const pair = { cert_chain: Buffer.from(cert), private_key: Buffer.from(key) };
  const credentials = ServerCredentials.createSsl(null, [pair]);
  const host = '127.0.0.1';
  const listener = await listenForGrpcJs(new Server(), credentials, { host, port: 0 }, createLogger('test', 'silent'));
  const silent = connect(listener.port, host);
  await once(silent, 'connect');
  const suspended = connectTls({ host, port: listener.port, ca: ca.cert, ALPNProtocols: ['h2'], allowHalfOpen: true });
  t.teardown(() => void [silent, suspended].map((socket) => socket.destroy()));
  suspended.write('PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\x04\0\0\0\0\0');
  await once(suspended, 'data');

  await t.resolves(Promise.all([listener.stop(), once(silent, 'close')]));
});

import { once } from 'node:events';
import { createServer as createHttpsServer } from 'node:https';
import { connect, createServer } from 'node:net';
import t from 'tap';
import { createCa, issue } from '../../../daemon/transport/tls/certificate.ts';
import { requestAt, requestOver } from './request.ts';

async function listen(t, server): Promise<number> {
  await once(server.listen(0, '127.0.0.1'), 'listening');
  t.teardown(() => server.close());
  return server.address().port;
}

t.test('one GET without credentials, which follows no redirect and hangs up on an endless body', async (t) => {
  const leaf = { commonName: 'shop', names: ['shop.example'], usages: ['server'], days: 1 };
  const seen = [];
  let closed: Promise<unknown>;
  const server = createHttpsServer(
    await issue(await createCa('ca', new Date()), leaf, new Date()),
    (request, response) => {
      seen.push([request.method, request.url, request.socket.servername, Object.keys(request.headers).join()]);
      closed = once(response, 'close');
      response.writeHead(302, { location: '/next' }).write('never ends');
    },
  );
  const reply = await requestAt('127.0.0.1', new URL(`https://shop.example:${await listen(t, server)}/cart`));
  await closed;
  t.has(reply, { status: 302, location: '/next', distrust: 'UNABLE_TO_VERIFY_LEAF_SIGNATURE' });
  t.equal(reply.certificate.subjectAltName, 'DNS:shop.example');
  t.strictSame(seen, [['GET', '/cart', 'shop.example', 'host,user-agent,accept,connection']]);
});

t.test('a server that wants a client certificate gives a code', async (t) => {
  const leaf = { commonName: 'shop', names: ['shop.example'], usages: ['server'], days: 1 };
  const identity = await issue(await createCa('ca', new Date()), leaf, new Date());
  const port = await listen(t, createHttpsServer({ ...identity, requestCert: true }));
  const { code } = await requestAt('127.0.0.1', new URL(`https://shop.example:${port}`));
  t.equal(code, 'ERR_SSL_TLSV13_ALERT_CERTIFICATE_REQUIRED');
});

t.test('a server that is silent, hangs up or speaks another protocol gives a failure', async (t) => {
  for (const serve of [(socket) => socket, (socket) => socket.end(), (socket) => socket.end('220 mail ready\r\n')]) {
    const port = await listen(
      t,
      createServer((socket) => serve(socket.on('error', () => {}).resume())),
    );
    for (const scheme of ['http', 'https'])
      t.strictSame(
        Object.keys(await requestOver(connect(port, '127.0.0.1'), new URL(`${scheme}://shop.example`), 50)),
        ['failure', 'code'],
      );
  }
});

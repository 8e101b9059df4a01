import { once } from 'node:events';
import { connect, createServer } from 'node:tls';
import t, { type Test } from 'tap';
import { listenOnLoopback } from '../../lib/testing/listen.ts';
import { createCa, issue, type KeyPair } from '../../transport/tls/certificate.ts';
import type { Credentials } from './authenticator.ts';
import { ClientCertificateAuthenticator } from './client-certificate.ts';
import { RequestHeaderAuthenticator } from './request-header.ts';

const day = 86_400_000;
const inDays = (days: number) => new Date(Date.now() + days * day);
const sent: Record<string, string> = { 'x-remote-user': 'ann', 'x-remote-extra-example.com%2fteam': 'blue' };

/** What each of the two authenticators makes of a connection whose certificate is good for a day, from so many days on. */
async function connection(t: Test, ca: KeyPair, from: number) {
  const pair = await issue(ca, { commonName: 'proxy', usages: ['client'], days: 1 }, inDays(from));
  const server = createServer({ ...ca, requestCert: true, rejectUnauthorized: false });
  const port = await listenOnLoopback(server);
  connect({
    ...pair,
    host: '127.0.0.1',
    port,
    rejectUnauthorized: false,
  }).resume();
  const [socket] = await once(server, 'secureConnection');
  t.teardown(() => {
    socket.resume().end();
    server.close();
  });
  const credentials: Credentials = {
    socket,
    header: (name) => sent[name],
    headers: (name) => (sent[name] === undefined ? [] : [sent[name]]),
    headerNames: () => Object.keys(sent),
  };
  const authenticators = [
    new ClientCertificateAuthenticator({ clientCa: ca.cert }),
    new RequestHeaderAuthenticator({ requestHeaderCa: ca.cert }, ['proxy']),
  ];
  return () => authenticators.map((each) => each.authenticate(credentials));
}

const ca = await createCa('good', inDays(-9));
const refused = ['invalid', undefined];

t.test('a certificate counts while it lasts, however long its connection does', async (t) => {
  const ask = await connection(t, ca, 0);
  t.match(ask(), [{ name: 'proxy' }, { name: 'ann', extra: { 'example.com/team': ['blue'] } }]);
  const later = inDays(2).getTime();
  const clock = t.capture(Date, 'now', () => later);
  const answers = ask();
  clock.restore();
  t.strictSame(answers, refused);
});

t.test('neither a user nor a front proxy is believed', async (t) => {
  t.strictSame((await connection(t, ca, -2))(), refused, 'whose certificate has expired');
  t.strictSame((await connection(t, ca, 2))(), refused, 'whose certificate is not valid yet');
  const expired = await createCa('expired', inDays(-9), 1);
  t.strictSame((await connection(t, expired, 0))(), refused, 'whose authority has expired');
});

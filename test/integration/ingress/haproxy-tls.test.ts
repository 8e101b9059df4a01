import { X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import https from 'node:https';
import { createConnection } from 'node:net';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { connect } from 'node:tls';
import t from 'tap';
import { Haproxy } from '../../../daemon/haproxy/haproxy.ts';
import { safeRegex } from '../../../daemon/haproxy/regex.ts';
import { noRouting } from '../../../daemon/haproxy/routing.ts';
import { createLogger } from '../../../daemon/lib/logger.ts';
import { temporaryDirectory } from '../../../daemon/lib/testing/temporary-directory.ts';
import { startTlsOver } from '../../../daemon/transport/http/tls-over-socket.ts';
import { createCa, issue } from '../../../daemon/transport/tls/certificate.ts';
import { inPrivateNetwork } from '../../harness/private-network.ts';
import { ask, echo } from './lab.ts';

/** TLS passthrough, client certificates and verified upstreams, from the routing model to a real HAProxy. */
if (inPrivateNetwork(t, import.meta.url)) {
  const now = new Date();
  const [ours, theirs] = [await createCa('ours', now), await createCa('theirs', now)];
  const pair = (ca, name) => issue(ca, { commonName: name, names: [name], usages: ['server', 'client'], days: 1 }, now);
  const [server, front, alice, stranger] = await Promise.all([
    pair(ours, 'up.test'),
    pair(ours, 'front'),
    pair(ours, 'alice'),
    pair(theirs, 'alice'),
  ]);
  const upstream = https.createServer(server, echo('up')).listen(9000, '127.0.0.1');
  const to = { id: 'up', protocol: 'https', endpoints: [{ address: '127.0.0.1', port: 9000 }] };
  const ofHost = await createCa('host', now);
  const publicUpstream = https
    .createServer(await pair(ofHost, 'public.test'), echo('public'))
    .listen(9001, '127.0.0.1');
  const toPublic = { ...to, id: 'public', endpoints: [{ address: '127.0.0.1', port: 9001 }] };
  const owner = { kind: 'Ingress', metadata: { namespace: 'a', name: 'a' } };
  const route = (host, action = {}, more = {}) => ({
    owner,
    port: 443,
    host,
    path: { type: 'prefix', value: '/' },
    conditions: [],
    action: { to, ...action },
    ...more,
  });
  const guarded = (host, mode, more = {}) => route(host, { clientAuth: { ca: ours.cert, mode, ...more } });
  const routes = [
    route('open.test'),
    route('open.test', {}, { stream: 'passthrough', owner: { metadata: { namespace: 'later' } } }),
    route('+.pass.test', {}, { stream: 'passthrough' }),
    route('not.pass.test'),
    guarded('required.test', 'required', { passCertificate: true }),
    guarded('theirs.test', 'required', { ca: theirs.cert }),
    guarded('bob.test', 'required', { subject: safeRegex('CN=bob', 'none'), errorPage: 'https://help.test/' }),
    ...['optional', 'unverified', 'handshake'].map((mode) => guarded(`${mode}.test`, mode)),
    route('verified.test', { to: { ...to, tls: { ca: ours.cert, serverName: 'up.test' } } }),
    route('name.test', { to: { ...to, tls: { ca: ours.cert, verifyName: 'other.test' } } }),
    route('system.test', { to: { ...to, tls: { trustsHostCas: true } } }),
    route('public.test', { to: { ...toPublic, tls: { trustsHostCas: true, serverName: 'public.test' } } }),
    route('both.test', { to: { ...toPublic, tls: { trustsHostCas: true, ca: theirs.cert } } }),
    route('ca.test', { to: { ...to, tls: { ca: theirs.cert } } }),
  ];
  const directory = temporaryDirectory(t);
  // The archive's launcher names the host's CAs in this way.
  process.env['SSL_CERT_FILE'] = join(directory, 'host.pem');
  writeFileSync(process.env['SSL_CERT_FILE'], ofHost.cert);
  const haproxy = new Haproxy({
    dataDir: directory,
    runDir: directory,
    trustedProxies: ['127.0.0.8'],
    proxyProtocol: true,
    onLost() {},
    logger: createLogger('haproxy', 'error'),
  });
  t.teardown(async () => {
    await haproxy.stop();
    upstream.close();
    publicUpstream.close();
  });
  await haproxy.apply(
    { ...noRouting, listeners: [{ owner, port: 443, tls: true }], routes },
    { metricsPort: 0, defaultCertificate: front.cert + front.key, endpointsOf: ({ endpoints }) => endpoints },
  );
  t.same(haproxy.rejections.problems, []);
  const get = (host, options = {}) => ask(host, { host: '127.0.0.1', tls: true, ...options });

  await t.test("the host's CAs are trusted, also beside a route's own", async (t) => {
    for (const host of ['public.test', 'both.test']) t.equal((await get(host)).by, 'public', host);
  });

  await t.test('passthrough', async (t) => {
    t.equal((await get('a.pass.test')).certificate, 'up.test');
    for (const host of ['not.pass.test', 'a.b.pass.test', 'open.test'])
      t.equal((await get(host)).certificate, 'front', host);
    t.match((await get('open.test', { localAddress: '127.0.0.7' })).seen.headers, {
      'x-real-ip': '127.0.0.7',
      'x-forwarded-port': '443',
    });
  });

  await t.test("HAProxy has no socket that a pod in the host's network could reach by its name", async (t) => {
    const names = readFileSync('/proc/net/unix', 'utf8').match(/(?<= )[/@].*/g) ?? [];
    t.ok(names.some((name) => name.startsWith(join(directory, 'ingress/in/'))));
    t.same(
      names.filter((name) => name.startsWith('@')),
      [],
    );
  });

  await t.test('the PROXY protocol comes before the server name', async (t) => {
    // The second client is a trusted proxy itself, of which the inner socket must not expect another header.
    for (const client of ['192.0.2.1', '127.0.0.8']) {
      const socket = createConnection({ host: '127.0.0.1', port: 443, localAddress: '127.0.0.8' });
      await new Promise((resolve) => socket.write(`PROXY TCP4 ${client} 127.0.0.1 1000 443\r\n`, resolve));
      const { seen } = await startTlsOver(socket, () => get('open.test', { socket }));
      t.equal(seen.headers['x-real-ip'], client);
    }
  });

  await t.test('client certificates', async (t) => {
    const table = {
      required: [400, 'SUCCESS', 400],
      optional: ['NONE', 'SUCCESS', 400],
      unverified: ['NONE', 'SUCCESS', 'FAILED'],
      handshake: ['closed', 'SUCCESS', 'closed'],
      bob: [302, 403, 302],
    };
    for (const [name, wanted] of Object.entries(table)) {
      const results = [{}, alice, stranger].map((client) =>
        get(`${name}.test`, { ...client, headers: { 'ssl-client-verify': 'SUCCESS' } }).then(
          ({ seen, status }) => seen?.headers['ssl-client-verify'].split(':')[0] ?? status,
          () => 'closed',
        ),
      );
      t.same(await Promise.all(results), wanted, name);
    }
    const { headers } = (await get('required.test', alice)).seen;
    t.match(headers, { 'ssl-client-subject-dn': 'CN=alice', 'ssl-client-issuer-dn': 'CN=ours' });
    t.equal(decodeURIComponent(headers['ssl-client-cert']), new X509Certificate(alice.cert).toString());
    for (const servername of ['', 'open.test', 'theirs.test'])
      t.equal((await get('required.test', { ...stranger, servername })).status, 421, `SNI "${servername}"`);
  });

  await t.test('a resumed session gains nothing', async (t) => {
    const noTickets = 0x4000;
    for (const version of [{}, { maxVersion: 'TLSv1.2' }, { maxVersion: 'TLSv1.2', secureOptions: noTickets }])
      for (const first of ['theirs.test', 'unverified.test']) {
        let session: Buffer | undefined;
        const send = async (servername, client = {}) => {
          const socket = connect({
            host: '127.0.0.1',
            port: 443,
            servername,
            rejectUnauthorized: false,
            session,
            ...version,
            ...client,
          });
          socket.on('session', (value) => {
            session = value;
          });
          await once(socket, 'secureConnect');
          socket.write(`GET / HTTP/1.1\r\nhost: ${servername}\r\nconnection: close\r\n\r\n`);
          return (await text(socket)).split(' ')[1];
        };
        t.same([await send(first, stranger), await send('required.test')], ['200', '400']);
      }
  });

  await t.test('verified upstreams', async (t) => {
    const answers = await Promise.all(
      ['verified.test', 'name.test', 'ca.test', 'system.test'].map((host) => get(host)),
    );
    t.same(
      answers.map(({ status }) => status),
      [200, 503, 503, 503],
    );
  });
  t.end();
}

import { execFileSync } from 'node:child_process';
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { readFileSync, statSync, truncateSync } from 'node:fs';
import http2 from 'node:http2';
import { connect, createServer } from 'node:net';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import dnsPacket from 'dns-packet';
import t from 'tap';
import {
  configmaps,
  ingressclasses,
  ingresses,
  pods,
  serviceaccounts,
  services,
} from '../../../daemon/apimachinery/types/resources.ts';
import { stopHaproxy } from '../../../daemon/haproxy/haproxy.ts';
import { runtimeCommand } from '../../../daemon/haproxy/stats-socket.ts';
import { createCa } from '../../../daemon/transport/tls/certificate.ts';
import { inPrivateNetwork } from '../../harness/private-network.ts';
import {
  ask,
  by,
  dnsAddress,
  echo,
  nginxAnnotations,
  nodeAddress,
  ruleOf,
  startLab,
  until,
  upstreamAddress,
} from './lab.ts';

/** What Ingresses and their annotations do to real requests. */
if (inPrivateNetwork(t, import.meta.url)) {
  const lab = await startLab(t);
  const { admin } = lab;
  function create(
    name,
    annotations = {},
    {
      host = `${name}.test`,
      path = '/',
      pathType = 'ImplementationSpecific',
      service = 'a',
      port = 80,
      namespace = 'default',
      ...spec
    } = {},
  ) {
    const rules = [ruleOf(host + path, service, { pathType, port })];
    return lab.ingress({ namespace, name, annotations: nginxAnnotations(annotations) }, { rules, ...spec });
  }
  let marks = 0;
  /** Resolves when HAProxy has all that was created before. */
  const applied = async () => {
    const name = `mark-${marks++}`;
    await create(name);
    await until(name, async () => (await ask(`${name}.test`)).by === 'a');
  };
  const addressesOf = async (name, namespace = 'default') =>
    (await admin.get(ingresses, { namespace, name })).status?.loadBalancer?.ingress?.map(({ ip }) => ip).join() ?? '';

  await lab.service('a');
  await lab.service('a', { namespace: 'other', handler: echo('other') });
  const b = await lab.service('b');
  const dns = createSocket('udp4').bind(53, dnsAddress);
  t.teardown(() => dns.close());
  dns.on('message', (message, peer) => {
    const { id, questions } = dnsPacket.decode(message);
    const [{ name, type }] = questions;
    const answers =
      type === 'A' ? [{ type, name, data: name === 'local.example' ? '127.0.0.1' : upstreamAddress }] : [];
    dns.send(dnsPacket.encode({ type: 'response', id, questions, answers }), peer.port, peer.address);
  });

  await t.test('the status has an address only while a node can serve', async (t) => {
    const squatters = [80, 443].map((port) => createServer().listen(port));
    await lab.start({ sources: ['ingress'] });
    await create('plain');
    t.match(
      await lab.event('plain', 'PortUnavailable'),
      /node one: port \d+ is not served: .*EADDRINUSE.*; stop the program .* --ingress-http-port/,
    );
    t.equal(await addressesOf('plain'), '');
    for (const squatter of squatters) await once(squatter.close(), 'close');
    await applied();
    await until('the address', async () => (await addressesOf('plain')) === nodeAddress);
  });

  await t.test("another controller's pod or Service has ports without a socket", async (t) => {
    const key = { namespace: 'default', name: 'nginx' };
    const ports = [80, 443].map((port) => ({ containerPort: port, hostPort: port }));
    const runPod = (hostNetwork) =>
      admin.create(pods, {
        metadata: key,
        spec: { nodeName: 'one', hostNetwork, containers: [{ name: 'nginx', image: 'nginx', ports }] },
      });
    const deletePod = () => admin.delete(pods, key, { gracePeriodSeconds: 0 });
    await admin.create(ingressclasses, { metadata: { name: 'theirs' }, spec: { controller: 'k8s.io/ingress-nginx' } });
    const spec = { type: 'LoadBalancer', ports: [80, 443].map((port) => ({ name: `p${port}`, port })) };
    await admin.create(services, { metadata: key, spec });
    const lastTransitionTime = '2026-01-01T00:00:00Z';
    const waiting = { type: 'balsa.io/NodeLoadBalancer', status: 'False', reason: 'Waiting', lastTransitionTime };
    await admin.patch(services, key, { status: { conditions: [waiting] } }, { type: 'merge', subresource: 'status' });
    await admin.create(serviceaccounts, { metadata: { namespace: 'default', name: 'default' } });
    await runPod(true);
    await lab.stop();
    await stopHaproxy(lab.directory, lab.directory);
    await lab.start({ sources: ['ingress'] });
    await applied();
    t.pass('HAProxy has its ports back after a reboot');

    await deletePod();
    await runPod(false);
    await until('no address', async () => (await addressesOf('plain')) === '');
    t.match(await lab.event('plain', 'PortUnavailable', /pod/), /is a hostPort of the pod default\/nginx/);
    await deletePod();
    await lab.start({ sources: ['ingress'] });
    t.match(
      await lab.event('plain', 'PortUnavailable', /Service/),
      /Service default\/nginx has it, .* IngressClass theirs/,
    );
    await admin.delete(ingressclasses, { name: 'theirs' });
    await until('the address', async () => (await addressesOf('plain')) === nodeAddress);
    await admin.delete(services, key);
  });

  await t.test('only safe methods are sent again', async (t) => {
    const got: string[] = [];
    await lab.service('dies', {
      handler(request) {
        got.push(request.method);
        request.socket.end();
      },
    });
    await create('dies', {}, { service: 'dies' });
    await applied();
    for (const method of ['POST', 'PUT', 'PATCH', 'DELETE'])
      t.equal(await by('dies.test', { method, body: method === 'DELETE' ? undefined : 'x' }), 502);
    t.same(got.splice(0), ['POST', 'PUT', 'PATCH', 'DELETE']);
    await ask('dies.test');
    t.equal(got.length, 4);
  });

  const forged = {
    'x-forwarded-for': '192.0.2.1, 192.0.2.2, 10.9.0.9',
    'x-real-ip': '192.0.2.3',
    'x-forwarded-proto': 'https',
    'x-forwarded-host': 'front.test',
    forwarded: 'for=192.0.2.4',
    x_forwarded_for: '192.0.2.5',
  };

  await t.test("a client's forwarding headers are dropped", async (t) => {
    t.same((await ask('plain.test', { headers: forged, localAddress: '10.9.0.7' })).seen.headers, {
      host: 'plain.test',
      'x-forwarded-for': '10.9.0.7',
      'x-real-ip': '10.9.0.7',
      'x-forwarded-proto': 'http',
      'x-forwarded-host': 'plain.test',
      'x-forwarded-port': '80',
    });
  });

  await t.test('backend protocols and ExternalName Services', async (t) => {
    await lab.service('h2c', { appProtocol: 'kubernetes.io/h2c', speaks: 'h2c' });
    await lab.service('tls', { appProtocol: 'https', speaks: 'https' });
    await lab.service('grpcs', { speaks: 'h2' });
    for (const name of ['outside', 'local']) {
      await lab.externalName(name, `${name}.example`);
      await create(name, { 'upstream-vhost': 'outside.example' }, { service: name, port: b.port });
    }
    for (const service of ['h2c', 'tls']) await create(service, {}, { service });
    await create('grpcs', { 'backend-protocol': 'GRPCS' }, { service: 'grpcs' });
    await applied();
    t.match((await ask('h2c.test')).seen, { by: 'h2c', version: '2.0' });
    t.equal(await by('tls.test'), 'tls');
    t.match((await ask('grpcs.test')).seen, { by: 'grpcs', version: '2.0' });
    t.match((await ask('outside.test')).seen, { by: 'b', headers: { host: 'outside.example' } });
    t.equal(await by('local.test'), 503);
    t.match(await lab.event('local', 'NameNotResolved'), /loopback/);
  });

  await t.test('a route that leads back to the proxy ends, and leaves room for the others', async (t) => {
    await lab.externalName('self', nodeAddress);
    const clear = (...names) => ({
      'configuration-snippet': names.map((name) => `proxy_set_header ${name} "";`).join(''),
    });
    await create('chained', { 'upstream-vhost': 'plain.test' }, { service: 'self' });
    await create('loop', clear('X-Balsa-Hops'), { service: 'self' });
    await create('asks', { 'auth-url': `http://${nodeAddress}/`, 'auth-snippet': 'proxy_set_header Host back.test;' });
    await create('back', { 'upstream-vhost': 'asks.test', ...clear('X-Sent-From') }, { service: 'self' });
    await create('tls-loop', { 'ssl-passthrough': true }, { service: 'self', port: 443 });
    await applied();
    t.equal(await by('chained.test'), 'a');
    t.equal(await by('loop.test'), 508);
    t.equal(await by('asks.test'), 500);
    await t.rejects(ask('tls-loop.test', { tls: true, servername: 'tls-loop.test' }), { code: 'ECONNRESET' });
    const statistics = await runtimeCommand(join(lab.directory, 'ingress/haproxy.sock'), ['show info']);
    t.ok(Number(/^CumConns: (\d+)/m.exec(statistics)?.[1]) < 2000, 'HAProxy has 10,000 connections for all');
  });

  await t.test('redirects and rewrites', async (t) => {
    await lab.tlsSecret('default', 'secure', 'secure.test');
    const tls = [{ hosts: ['secure.test'], secretName: 'secure' }];
    await create('secure', { 'ssl-redirect': true }, { tls });
    await create('no-tls', { 'ssl-redirect': true });
    await create('forced', { 'force-ssl-redirect': true });
    await create('moved', { 'permanent-redirect': 'https://new.test/a%20b$request_uri' });
    await create('away', { 'temporal-redirect': 'https://new.test/' });
    await create('root', { 'app-root': '/app', 'from-to-www-redirect': true });
    await create('strip', { 'rewrite-target': '/$2' }, { path: '/api(/|$)(.*)' });
    await create(
      'query',
      { 'rewrite-target': '/index.php?page=$1' },
      { host: 'strip.test', path: '/page/([0-9]{1,3})$' },
    );
    await create('rest', { 'use-regex': true }, { host: 'strip.test', path: '/(?!no)', service: 'b' });
    await create('whole', { 'rewrite-target': '/' }, { path: '/app', pathType: 'Prefix' });
    await applied();
    const redirect = async (url) => {
      const { status, headers } = await ask(url);
      return `${status} ${headers.location}`;
    };
    t.equal(await redirect('secure.test/a?b'), '308 https://secure.test/a?b');
    t.match(await ask('secure.test', { tls: true }), { by: 'a', certificate: 'secure.test' });
    t.equal(await by('no-tls.test'), 'a');
    t.equal(await redirect('forced.test:80/'), '308 https://forced.test/');
    t.equal(await redirect('moved.test/x?y'), '301 https://new.test/a%20b/x?y');
    t.equal(await redirect('away.test/x'), '302 https://new.test/');
    t.equal(await redirect('root.test/'), '302 http://root.test/app');
    t.equal(await redirect('www.root.test/x?y'), '308 http://root.test/x?y');
    for (const [url, wanted] of Object.entries({
      'strip.test/api': 'a /',
      'strip.test/API/v1/a%2Fb?q=1': 'a /v1/a%2Fb?q=1',
      'strip.test/page/12?x=y': 'a /index.php?page=12&x=y',
      'strip.test/page/12': 'a /index.php?page=12',
      'strip.test/page/1234': 'b /page/1234',
      'strip.test/apiary': 'b /apiary',
      'whole.test/app/x': 'a /',
    })) {
      const { seen } = await ask(url);
      t.equal(`${seen?.by} ${seen?.url}`, wanted, url);
    }
    t.equal(await by('strip.test/no'), 404);
  });

  await t.test('source ranges hold however the path is spelled', async (t) => {
    await create('open', {}, { host: 'site.test', service: 'b' });
    await create(
      'admin',
      { 'whitelist-source-range': '10.9.0.8/30, fd00::/8', 'denylist-source-range': '10.9.0.9' },
      { host: 'site.test', path: '/admin' },
    );
    await applied();
    t.equal(await by('site.test/admin', { localAddress: '10.9.0.8' }), 'a');
    t.equal(await by('site.test/admin', { localAddress: '10.9.0.9' }), 403);
    t.equal(await by('site.test/admin', { headers: { 'x-forwarded-for': '10.9.0.8' } }), 403);
    for (const url of ['site.test//admin', 'site.test/%61dmin/', 'site.test/admin%2fx', 'SITE.test./admin'])
      t.equal(await by(url), 403, url);
    for (const path of ['/admin;a=b/x', '/;a/admin', '/admin%3b', '/admin\\x'])
      t.equal(await by(`site.test${path}`), 403, path);
    t.equal((await ask('site.test/open;a=b/admin')).seen.url, '/open;a=b/admin');
    for (const path of ['/x/../admin', '/./admin', '/x/%2e%2e/admin', '/x/..;/admin', '/%61dmin/%zz', '/admin%00'])
      t.equal(await by(`site.test${path}`), 400, path);
    t.equal((await ask('plain.test/x/../%zz')).seen.url, '/x/../%zz', 'a host without guards gets any path');
  });

  await t.test('basic authentication, and the path of an HTTP-01 solver beside it', async (t) => {
    const password = 'a long pässword: with more than sixteen bytes';
    const hash = (kind) => execFileSync('openssl', ['passwd', kind, password], { encoding: 'utf8' }).trim();
    const sha = execFileSync('openssl', ['sha1', '-binary'], { input: password }).toString('base64');
    const users = { apr: hash('-apr1'), "o'crypt #": hash('-6'), sha: `{SHA}${sha}`, plain: '{PLAIN}short' };
    const auth = Object.entries(users)
      .map((entry) => entry.join(':'))
      .join('\n');
    const annotations = {
      'auth-type': 'basic',
      'auth-secret': 'users',
      'auth-realm': 'The "100%" $zone',
      'force-ssl-redirect': true,
      'use-regex': true,
    };
    await create('basic', annotations, { path: '/.*' });
    await create(
      'solver',
      { 'whitelist-source-range': '0.0.0.0/0,::/0' },
      { host: 'basic.test', path: '/.well-known/acme-challenge/to-ken', service: 'b' },
    );
    await create('in-place', annotations, { path: '/.well-known/acme-challenge/to-ken', service: 'b' });
    await applied();
    const as = (credentials) => by('basic.test', { tls: true, auth: credentials });
    t.equal(await as(`apr:${password}`), 401, 'no Secret yet');
    t.match(await lab.event('basic', 'InvalidAuthSecret'), /default\/users does not exist/);
    await lab.secret('users', { auth });
    await until('the users', async () => (await as('plain:short')) === 'a');
    for (const user of ['apr', 'apr', "o'crypt #", 'sha']) {
      t.equal(await as(`${user}:${password}`), 'a', user);
      for (const wrong of ['wrong', '']) t.equal(await as(`${user}:${wrong}`), 401);
    }
    t.equal(await as('nobody:short'), 401);
    t.match(await ask('basic.test', { tls: true }), {
      status: 401,
      headers: { 'www-authenticate': 'Basic realm="The \\"100%\\" $zone"' },
    });
    for (const host of ['basic.test', 'in-place.test'])
      t.equal(await by(`${host}/.well-known/acme-challenge/to-ken`), 'b');
  });

  await t.test('external authentication', async (t) => {
    let asked = {};
    const { port } = await lab.service('auth', {
      handler(request, response) {
        asked = request;
        const status = Number(request.headers.authorization ?? 401);
        const headers =
          status === 200
            ? { 'x-user': 'ann', 'x-other': 'no', 'set-cookie': 'fresh=1' }
            : { 'www-authenticate': 'Bearer' };
        response.writeHead(status, headers).end();
      },
    });
    const annotations = {
      'auth-url': `http://auth.default.svc.cluster.local:${port}/check?host=$host`,
      'auth-response-headers': 'X-User, X-Group',
    };
    await create('external', annotations);
    await create('sign-in', { ...annotations, 'auth-signin': 'https://$host/start' });
    await create('auth-down', { 'auth-url': `http://${upstreamAddress}:1/` });
    await create('auth-loop', { 'auth-url': 'http://$host/auth' });
    await applied();
    const allowed = await ask('external.test/p?q', {
      method: 'POST',
      body: 'abc',
      headers: { authorization: '200', 'x-user': 'root', 'x-group': 'root', x_user: 'root' },
    });
    t.match(allowed, { seen: { length: 3, headers: { 'x-user': /^ann$/ } }, headers: { 'set-cookie': ['fresh=1'] } });
    t.same(
      Object.keys(allowed.seen.headers).filter((name) => /user|group|other/.test(name)),
      ['x-user'],
    );
    t.match(asked, {
      method: 'GET',
      url: '/check?host=external.test',
      headers: { 'x-original-url': 'http://external.test/p?q', 'x-original-method': 'POST' },
    });
    t.match(await ask('external.test'), { status: 401, headers: { 'www-authenticate': 'Bearer' } });
    t.equal(await by('external.test', { headers: { authorization: '403' } }), 403);
    t.equal(await by('external.test', { headers: { authorization: '302' } }), 500);
    t.equal(
      (await ask('sign-in.test/p?a=b')).headers.location,
      'https://sign-in.test/start?rd=http://sign-in.test%2Fp%3Fa%3Db',
    );
    t.equal(await by('auth-loop.test'), 500);
    t.equal(await by('auth-down.test'), 500);
  });

  await t.test('a login is asked for over HTTPS where the Ingress has TLS', async (t) => {
    const basic = { 'auth-type': 'basic', 'auth-secret': 'users' };
    const external = { 'auth-url': `http://${upstreamAddress}:${b.port}/` };
    const withTls = (name, annotations, more = {}) =>
      create(name, annotations, { tls: [{ hosts: [`${name}.test`] }], ...more });
    await withTls('login', basic);
    await create('login-solver', basic, { host: 'login.test', path: '/.well-known/acme-challenge/x', service: 'b' });
    await withTls('login-url', external);
    await withTls('login-moved', { ...external, 'permanent-redirect': 'https://new.test/' });
    await create('login-any', basic, { host: '*.login.test', tls: [{ hosts: ['a.login.test'] }] });
    await withTls('login-canary', {});
    await create('canary-login', { ...basic, canary: true, 'canary-weight': 100 }, { host: 'login-canary.test' });
    await withTls('login-off', { ...basic, 'ssl-redirect': false });
    await withTls('login-ordered', { ...basic, 'ssl-redirect': true });
    await create('login-plain', basic);
    await applied();

    for (const host of ['login', 'login-url', 'login-moved', 'a.login', 'login-canary']) {
      const { status, headers } = await ask(`${host}.test/p?q`);
      t.strictSame([status, headers.location], [308, `https://${host}.test/p?q`], host);
    }
    t.equal(await by('login.test', { tls: true }), 401);
    t.equal(await by('login.test', { tls: true, auth: 'plain:short' }), 'a');
    t.equal(await by('login.test/.well-known/acme-challenge/x'), 'b');
    t.equal(await by('login-off.test'), 401);
    t.equal(await by('login-plain.test'), 401, 'without TLS, there is nowhere to redirect to');

    const headers = { 'x-forwarded-proto': 'https' };
    t.equal(await by('login.test', { headers }), 401, 'a proxy that ends TLS gets no loop, and no free entry');
    const { seen } = await ask('login.test', { headers, auth: 'plain:short' });
    t.equal(seen.headers['x-forwarded-proto'], 'http', "the backend does not get an untrusted proxy's word");
    t.equal(await by('login-ordered.test', { headers }), 308, 'nor does that word skip a redirect that was ordered');
  });

  await t.test('the certificate of an auth service is verified', async (t) => {
    const name = 'idp.default.svc.cluster.local';
    let questions = 0;
    const handler = (_, response) => response.end(String(++questions));
    const { port } = await lab.service('idp', { speaks: 'https', names: [name], handler });
    for (const [name, { cert }] of Object.entries({ ca: lab.authority, stranger: await createCa('other', new Date()) }))
      await lab.secret(name, { 'ca.crt': cert });
    const [url, address] = [name, upstreamAddress].map((host) => `https://${host}:${port}/`);
    const refused = {
      'no-ca': [{ 'auth-url': url, 'proxy-ssl-verify': 'off' }, 500],
      'other-ca': [{ 'auth-url': url, 'proxy-ssl-secret': 'stranger' }, 500],
      'other-name': [{ 'auth-url': `https://auth.default.svc.cluster.local:${port}/`, 'proxy-ssl-secret': 'ca' }, 500],
      'address-no-ca': [{ 'auth-url': address }, 403],
      'address-other-ca': [{ 'auth-url': address, 'proxy-ssl-secret': 'stranger' }, 500],
    } as const;
    for (const [name, [annotations]] of Object.entries(refused)) await create(name, annotations);
    await create('own-ca', { 'auth-url': url, 'proxy-ssl-secret': 'ca' });
    await create('address-own-ca', { 'auth-url': address, 'proxy-ssl-secret': 'ca' });
    await applied();

    for (const host of ['own-ca.test', 'address-own-ca.test']) await until(host, async () => (await by(host)) === 'a');
    const before = questions;
    for (const [name, [, status]] of Object.entries(refused)) t.equal(await by(`${name}.test`), status, name);
    t.equal(questions, before, 'a service that is not verified sees no request');
    t.match(await lab.event('no-ca', 'MissingAuthCA'), /proxy-ssl-secret/);
    t.match(await lab.event('address-no-ca', 'RouteClosed'), /cannot be verified/);
  });

  await t.test('body size, timeouts, CORS, affinity and rate limits', async (t) => {
    await lab.service('many', { addresses: ['10.9.0.3', '10.9.0.4', '10.9.0.5'] });
    await create('size', { 'proxy-body-size': '64k', 'proxy-read-timeout': 600 });
    await create('slow', { 'proxy-read-timeout': 1 });
    await create('cors', {
      'enable-cors': true,
      'cors-allow-origin': 'https://app.test, https://*.app.test',
      'cors-expose-headers': 'X-A, X-B',
    });
    await create(
      'sticky',
      { affinity: 'cookie', 'session-cookie-name': 'route', 'session-cookie-max-age': 60 },
      { service: 'many' },
    );
    await create('limited', { 'limit-rpm': 1, 'limit-burst-multiplier': 3, 'limit-whitelist': '10.9.0.8' });
    await create('one-at-a-time', { 'limit-connections': 1 }, { service: 'held' });
    const held = await lab.service('held', { handler: () => {} });
    await applied();
    const chunked = { 'transfer-encoding': 'chunked' };
    for (const headers of [{}, chunked])
      t.equal((await ask('size.test', { method: 'POST', headers, body: 'x'.repeat(65_536) })).seen.length, 65_536);
    t.equal(await by('size.test', { method: 'POST', headers: { 'content-length': 65_537 } }), 413);
    t.equal(await by('size.test', { method: 'POST', headers: chunked, body: 'x'.repeat(65_537) }), 413);
    const session = http2.connect(`https://${nodeAddress}`, { rejectUnauthorized: false });
    const stream = session.request({ ':authority': 'size.test', ':method': 'POST' }).end('x'.repeat(70_000));
    stream.on('error', () => {});
    const [refusal] = await once(stream, 'response');
    t.equal(refusal[':status'], 413, 'HTTP/2 without a length');
    session.destroy();
    t.equal(await by('slow.test/never'), 504);

    t.match(await ask('cors.test', { method: 'OPTIONS', headers: { origin: 'https://eu.app.test' } }), {
      status: 204,
      headers: {
        'access-control-allow-origin': 'https://eu.app.test',
        'access-control-allow-methods': /PUT/,
        vary: 'Origin',
      },
    });
    t.match(await ask('cors.test', { headers: { origin: 'https://app.test' } }), {
      by: 'a',
      headers: { 'access-control-expose-headers': 'X-A, X-B' },
    });
    for (const origin of ['https://app.test.evil', 'https://appxtest'])
      t.equal((await ask('cors.test', { headers: { origin } })).headers['access-control-allow-origin'], undefined);

    const first = await ask('sticky.test');
    const [cookie] = first.headers['set-cookie'];
    t.match(cookie, /^route=\w+; .*Max-Age=60/);
    for (let i = 0; i < 4; i++)
      t.equal((await ask('sticky.test', { headers: { cookie: cookie.split(';')[0] } })).seen.at, first.seen.at);

    const five = async (localAddress) => {
      const answers = [];
      for (let i = 0; i < 5; i++) answers.push(await by('limited.test', { localAddress }));
      return answers.join();
    };
    t.equal(await five('10.9.0.6'), 'a,a,a,429,429');
    t.equal(await five('10.9.0.7'), 'a,a,a,429,429');
    t.equal(await five('10.9.0.8'), 'a,a,a,a,a');
    const arrived = once(held.upstream, 'request');
    const waiting = ask('one-at-a-time.test');
    const [, response] = await arrived;
    t.equal(await by('one-at-a-time.test'), 429);
    response.end();
    t.equal((await waiting).status, 200);
  });

  await t.test('canaries, under the guards of the main Ingress', async (t) => {
    await create(
      'canary',
      { canary: true, 'canary-weight': 50, 'canary-by-header': 'X-Canary', 'canary-by-cookie': 'try' },
      { host: 'main.test', service: 'b' },
    );
    await create('main', { 'denylist-source-range': '10.9.0.9' });
    await applied();
    const all = async (options, count = 8) =>
      [...new Set(await Promise.all(Array.from({ length: count }, () => by('main.test', options))))].sort().join();
    t.equal(await all({}, 40), 'a,b');
    t.equal(await all({ headers: { 'x-canary': 'always' } }), 'b');
    t.equal(await all({ headers: { 'x-canary': 'never', cookie: 'try=always' } }), 'a');
    t.equal(await all({ headers: { cookie: 'x=y; try=always' } }), 'b');
    t.equal(await all({ headers: { 'x-canary': 'always' }, localAddress: '10.9.0.9' }), '403');
  });

  await t.test('an object that cannot be served harms only itself, and is told', async (t) => {
    await create('unknown', { 'http2-push-preload': true });
    await create('firewall', { 'enable-modsecurity': true }, { host: 'plain.test', path: '/firewall' });
    await create('bad-regex', { 'use-regex': true }, { path: '/(' });
    // Valid, but PCRE takes no lookbehind without a bound.
    await create('refused', { 'use-regex': true }, { path: '/(?<=a+)b' });
    const request = 'req -x509 -newkey rsa:512 -nodes -subj /CN=weak -keyout key -out cert';
    execFileSync('openssl', request.split(' '), { cwd: lab.directory, stdio: 'ignore' });
    const [key, cert] = ['key', 'cert'].map((name) => readFileSync(join(lab.directory, name), 'utf8'));
    await lab.secret('weak', { 'tls.key': key, 'tls.crt': cert });
    await create('weak', {}, { tls: [{ hosts: ['weak.test'], secretName: 'weak' }] });
    await applied();
    t.equal(await by('unknown.test'), 'a');
    t.match(await lab.event('unknown', 'UnsupportedAnnotation'), /http2-push-preload is not supported/);
    t.equal(await by('plain.test/firewall'), 403);
    t.match(await lab.event('firewall', 'RouteClosed'), /enable-modsecurity/);
    t.match(await lab.event('bad-regex', 'InvalidPath'), /regular expression "\/\(" is invalid/);
    t.match(await lab.event('refused', 'RejectedByHAProxy'), /routes are not served: .*lookbehind/);
    t.match(await lab.event('weak', 'RejectedByHAProxy'), /certificates are not served/);
    t.equal(await by('weak.test'), 'a');
    await until('the addresses', async () => {
      const addresses = await Promise.all(
        ['unknown', 'firewall', 'bad-regex', 'refused'].map((name) => addressesOf(name)),
      );
      return addresses.join() === `${nodeAddress},,,`;
    });
    const correction = [{ op: 'add', path: '/spec/rules/0/http/paths/0/path', value: '/b' }];
    await admin.patch(ingresses, { namespace: 'default', name: 'refused' }, correction, { type: 'json' });
    await until(
      'the corrected Ingress',
      async () => (await by('refused.test/b')) === 'a' && (await addressesOf('refused')) !== '',
    );
  });

  await t.test('a new host or path of a known backend needs no reload', async (t) => {
    const before = lab.pid();
    await applied();
    await admin.delete(ingresses, { namespace: 'default', name: 'mark-0' });
    await until('the host gone', async () => (await by('mark-0.test')) === 404);
    t.equal(lab.pid(), before);
  });

  await t.test('a host keeps the certificate of the namespace that had it first', async (t) => {
    await lab.tlsSecret('other', 'thief', 'thief', 'first.test');
    await lab.tlsSecret('default', 'first', 'first.test');
    await create('aged', {}, { namespace: 'other', path: '/theirs' });
    await create('first', {}, { tls: [{ hosts: ['first.test'], secretName: 'first' }] });
    await until('the record', async () =>
      (await admin.get(configmaps, { namespace: 'kube-system', name: 'balsa-ingress-hosts' })).data.hosts.includes(
        'first.test default',
      ),
    );
    const annotations = { 'balsa.io/share-hosts-with': 'other' };
    await lab.mergePatch(ingresses, { namespace: 'default', name: 'first' }, { metadata: { annotations } });
    const claim = [
      { op: 'add', path: '/spec/rules/0/host', value: 'first.test' },
      { op: 'add', path: '/spec/tls', value: [{ secretName: 'thief' }] },
    ];
    await admin.patch(ingresses, { namespace: 'other', name: 'aged' }, claim, { type: 'json' });
    await applied();
    t.match(await ask('first.test/theirs', { tls: true }), { by: 'other', certificate: 'first.test' });
    t.match(await lab.event('aged', 'HostConflict'), /namespace default had first/);
  });

  const accessLog = join(lab.directory, 'logs/access.log');
  await t.test('the options: exclusive hosts, the class nginx, trusted proxies, the access log', async (t) => {
    await admin.create(ingressclasses, {
      metadata: { name: 'nginx' },
      spec: { controller: 'k8s.io/ingress-nginx', parameters: { kind: 'ConfigMap', name: 'x', scope: 'Cluster' } },
    });
    await create('chart', {}, { ingressClassName: 'nginx', tls: [{ hosts: ['chart.test'], secretName: 'secure' }] });
    await lab.start({ exclusiveHosts: true, servesNginxClass: true, trustedProxies: ['10.9.0.8/30'], accessLog });
    await until('the class', async () => (await by('chart.test')) === 308);
    await until(
      'the host',
      async () => (await by('first.test/theirs')) === 'a' && (await addressesOf('aged', 'other')) === '',
    );
    t.match(await lab.event('chart', 'UnsupportedParameters'), /IngressClass nginx/);
    t.equal((await ask('chart.test', { tls: true })).certificate, 'secure.test');
    t.match((await ask('chart.test', { headers: forged, localAddress: '10.9.0.8' })).seen.headers, {
      'x-forwarded-for': /^192.0.2.2$/,
      'x-real-ip': '192.0.2.2',
      'x-forwarded-proto': 'https',
      'x-forwarded-host': 'front.test',
    });
    t.equal(
      (await ask('plain.test/logged?q', { headers: { ...forged, 'user-agent': 'a "b"' }, localAddress: '10.9.0.7' }))
        .seen.headers['x-real-ip'],
      '10.9.0.7',
    );
    const line = await until('the log', () => /^.*logged.*$/m.exec(readFileSync(accessLog, 'utf8'))?.[0]);
    t.match(
      line,
      /^10\.9\.0\.7 - - \[.*\] "GET \/logged\?q HTTP\/1.1" 200 \d+ "-" "a \?b\?" "plain.test" \d+ default_a_80 10\.9\.0\.2:9000 /,
    );
    truncateSync(accessLog, 101 << 20);
    await applied();
    t.ok(statSync(`${accessLog}.1`).size > statSync(accessLog).size, 'a full log is rotated');
  });

  await t.test('the PROXY protocol, and the class nginx given back', async (t) => {
    const before = lab.pid();
    await lab.start({ proxyProtocol: true, trustedProxies: ['10.9.0.8'] });
    await until(
      'the class gone',
      async () => lab.pid() !== before && (await by('chart.test')) === 404 && (await addressesOf('chart')) === '',
    );
    t.equal((await admin.get(ingressclasses, { name: 'nginx' })).metadata.annotations?.['balsa.io/served'], undefined);
    const send = (localAddress) => {
      const socket = connect({ host: nodeAddress, port: 80, localAddress });
      socket.write('PROXY TCP4 192.0.2.7 192.0.2.8 1234 80\r\nGET / HTTP/1.0\r\nhost: plain.test\r\n\r\n');
      return text(socket);
    };
    t.match(await send('10.9.0.8'), /"x-forwarded-for":"192.0.2.7"/);
    t.match(await send('10.9.0.7'), /^HTTP\/1.1 400/);
  });
}

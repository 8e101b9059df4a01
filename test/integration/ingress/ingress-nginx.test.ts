import t from 'tap';
import { services } from '../../../daemon/apimachinery/types/resources.ts';
import { createCa, issue } from '../../../daemon/transport/tls/certificate.ts';
import { inPrivateNetwork } from '../../harness/private-network.ts';
import { ask, backendOf, nginxAnnotations, type Request, ruleOf, startLab, until, upstreamAddress } from './lab.ts';
import { snippetCases } from './snippet-cases.ts';

/** What ingress-nginx does and its manual does not say, and its snippets. */
if (inPrivateNetwork(t, import.meta.url)) {
  const lab = await startLab(t);
  let count = 100;
  /** `url` is a host and a path. Returns the name. */
  const create = async (
    url: string,
    annotations: Record<string, unknown> = {},
    { pathType = 'ImplementationSpecific', service = 'a', namespace = 'default', ...spec } = {},
  ): Promise<string> => {
    const name = `ingress-${count++}`;
    const rules = [ruleOf(url, service, { pathType })];
    const metadata = { namespace, name, annotations: nginxAnnotations(annotations) };
    await lab.ingress(metadata, { ingressClassName: 'nginx', rules, ...spec });
    return name;
  };
  const applied = async (): Promise<void> => {
    const host = `mark-${count}`;
    await create(host);
    await until(host, async () => (await ask(host)).by === 'a');
  };
  const outcome = async (url: string, options?: Request): Promise<string> => {
    const { seen, status, headers } = await ask(url, options);
    return seen ? `${seen.by} ${seen.url}` : `${status} ${headers.location ?? ''}`.trim();
  };
  const expectAll = async (t, wanted: Record<string, string>): Promise<void> => {
    for (const [url, text] of Object.entries(wanted)) t.equal(await outcome(url), text, url);
  };
  const guarded = { 'whitelist-source-range': '10.9.0.8' };

  await lab.service('a');
  await lab.service('b');
  await lab.service('c', { namespace: 'other' });
  await lab.start({ sources: ['ingress'], servesNginxClass: true });

  await t.test('paths, rewrites and redirects', async (t) => {
    await create('same/', { 'rewrite-target': '/' });
    await create('same/app', { 'rewrite-target': '/app' }, { service: 'b', pathType: 'Prefix' });
    await create('same/admin', guarded);
    const literal = await create('same/(a|b)', guarded);
    await create('regex/theirs', {}, { namespace: 'other', service: 'c', pathType: 'Prefix' });
    // Ages are in seconds, and the catch-all must be the younger.
    const nextSecond = Math.ceil((Date.now() + 1) / 1000) * 1000;
    await until('the next second', async () => Date.now() >= nextSecond);
    await create('regex/(.*)', { 'rewrite-target': '/to/$1', 'x-forwarded-prefix': '/of/$1' });
    await create('regex/(admin|metrics)$', guarded);
    await create('regex/private', guarded, { pathType: 'Prefix' });
    await create('regex/id/[[:digit:]]+', guarded);
    await create('regex/(?i)flag', {}, { service: 'b' });
    await create('regex/api', {}, { service: 'b', pathType: 'Prefix' });
    await create('regex/item/[0-9]+', {}, { service: 'b', pathType: 'Exact' });
    await create('root/', { 'app-root': '/app', 'from-to-www-redirect': true }, { pathType: 'Exact' });
    await create('www.root/own', { 'upstream-vhost': '$service_name.$namespace.svc:$service_port' });
    await create('moved', { 'permanent-redirect': 'https://new$uri$is_args$args', 'force-ssl-redirect': true });
    await applied();
    await expectAll(t, {
      'same/static/main.js': 'a /static/main.js',
      'same/app/items/7': 'b /app/items/7',
      'same/apple': 'a /apple',
      'same/admin.php': '403',
      'regex//x//y': 'a /to/x/y',
      'regex/metrics': '403',
      'regex/metrics;a': '403',
      'regex/PRIVATE/x': '403',
      'regex/id/7': '403',
      'regex/FLAG': 'b /FLAG',
      'regex/api/x': 'b /api/x',
      'regex/item/7': 'b /item/7',
      'regex/theirs': 'c /theirs',
      'regex/THEIRS': 'a /to/THEIRS',
      'root/': '302 http://root/app',
      'www.root/x': '404',
      'moved/x?y': '301 https://new/x?y',
    });
    t.equal((await ask('regex/x')).seen.headers['x-forwarded-prefix'], '/of/x');
    t.equal((await ask('www.root/own')).seen.headers.host, 'a.default.svc:80');
    t.match(await lab.event(literal, 'LiteralPath'), /use-regex/);
  });

  await t.test('snippets', async (t) => {
    for (const [host, { server, configuration }] of Object.entries(snippetCases))
      await create(host, { 'server-snippet': server, 'configuration-snippet': configuration });
    await applied();
    for (const [host, { rows, own = [] }] of Object.entries(snippetCases))
      for (const [path, wanted, { backendGets = {}, clientGets = {}, ...options } = {}] of [...rows, ...own]) {
        const { seen, status, headers, body } = await ask(host + path, options);
        const answer = `${status} ${headers.location ?? (status === 200 ? body : '')}`.trim();
        t.equal(seen?.url ?? answer, wanted, host + path);
        for (const [name, value] of Object.entries(backendGets)) t.equal(seen?.headers[name], value, name);
        for (const [name, value] of Object.entries(clientGets)) t.equal(headers[name], value, name);
      }
  });

  await t.test("a server-snippet holds for its namespace's paths of the host", async (t) => {
    const snippet = 'location ~ /secret { deny all; } location = / { return 302 /app; } rewrite ^/app/to(/.*) $1 last;';
    for (const [host, text] of Object.entries({ wide: snippet, closed: 'access_by_lua_file x;' })) {
      await create(`${host}/theirs`, {}, { namespace: 'other', service: 'c' });
      await create(`${host}/app`, { 'server-snippet': text });
      await create(`${host}/sibling`, {}, { service: 'b' });
    }
    await create('both/app(/|$)(.*)', {
      'rewrite-target': '/$2',
      'configuration-snippet': 'rewrite ^(/app)$ $1/ redirect; rewrite ^/app/old /app/new; rewrite /raw /app/r break;',
    });
    await applied();
    await expectAll(t, {
      'wide/': '302 /app',
      'wide/none': '404',
      'wide/sibling/secret': '403',
      'wide/theirs/secret': 'c /theirs/secret',
      'wide/app/to/app/x': 'a /app/x',
      'wide/app/to/sibling?a': '307 /sibling?a',
      'wide/app/to//elsewhere': '400',
      'closed/app': '403',
      'closed/sibling': '403',
      'closed/theirs': 'c /theirs',
      'both/app': '302 /app/',
      'both/app/x?y': 'a /x?y',
      'both/app/old': 'a /new',
      'both/app/raw': 'a /app/r',
    });
  });

  await t.test('a site is served without the snippet that cannot be applied, unless that guards', async (t) => {
    const typo = await create('typo', { 'server-snippet': 'add_header A b' });
    await create('files', { 'server-snippet': 'location / { try_files $uri /index.html; }' });
    await create('input', { 'configuration-snippet': 'more_set_input_headers "X-User: $unknown" "A: b";' });
    const backend = backendOf('a');
    const paths = Array.from({ length: 101 }, (_, index) => ({ path: `/${index}`, pathType: 'Prefix', backend }));
    const large = (host: string, more: string) =>
      create(host, { 'server-snippet': `rewrite ^/a /1; ${more}` }, { rules: [{ host, http: { paths } }] });
    const many = await large('many', '');
    await large('many-guarded', 'deny 10.9.0.8;');
    await applied();
    await expectAll(t, { typo: 'a /', files: 'a /', 'many/1': 'a /1', 'many-guarded/1': '403' });
    const { headers } = (await ask('input', { headers: { 'x-user': 'root' } })).seen;
    t.same([headers['x-user'], headers.a], [undefined, 'b']);
    t.match(await lab.event(typo, 'InvalidAnnotation'), /unexpected end in line 1. It is ignored/);
    t.match(await lab.event(many, 'UnsupportedAnnotation'), /more than 100 paths/);
  });

  await t.test('who gets which credentials', async (t) => {
    let asked = {};
    const { port } = await lab.service('auth', {
      handler({ headers }, response) {
        asked = headers;
        response.writeHead(headers.authorization ? 200 : 401, { authorization: 'exchanged', 'x-who': 'ann' }).end();
      },
    });
    await create('token', {
      'auth-url': `http://${upstreamAddress}:${port}/`,
      'auth-method': 'GET',
      'auth-response-headers': 'Authorization',
      'auth-snippet': 'proxy_set_header X-Site $http_host; proxy_set_header Cookie "";',
      'configuration-snippet': `auth_request_set $who $upstream_http_x_who; proxy_set_header X-User $who;
        proxy_set_header X-Country $geoip_country_code; rewrite ^/p /q break;`,
    });
    await lab.secret('users', { auth: 'ann:{PLAIN}x' });
    const basic = { 'auth-type': 'basic', 'auth-secret': 'users' };
    await create('basic', basic);
    await create('basic/kept', {
      ...basic,
      'configuration-snippet':
        'proxy_set_header Authorization $http_authorization; proxy_set_header X-User $remote_user;',
    });
    await applied();
    t.equal(await outcome('token/p'), '401');
    const headers = { authorization: 'own', cookie: 'a=b', 'x-user': 'root', 'x-site': 'x', 'x-country': 'x' };
    const { seen } = await ask('token/p', { headers });
    t.has(asked, { authorization: 'own', 'x-site': 'token', 'x-original-uri': '/p', host: upstreamAddress });
    t.has(seen, { url: '/q', headers: { authorization: 'exchanged', 'x-user': 'ann' } });
    t.same([asked.cookie, seen.headers['x-country']], [undefined, undefined]);
    t.equal((await ask('basic', { auth: 'ann:x' })).seen.headers.authorization, undefined);
    t.match((await ask('basic/kept', { auth: 'ann:x' })).seen.headers, { authorization: /^Basic/, 'x-user': /^ann$/ });
    const authorization = ['admin:guess', 'ann:x'].map((credentials) => `Basic ${btoa(credentials)}`);
    t.equal(await outcome('basic/kept', { headers: { authorization } }), '400', 'ann cannot pose as another user');
  });

  await t.test('passthrough, client certificates and verified backends', async (t) => {
    const ca = await createCa('ca', new Date());
    const pair = (name: string) =>
      issue(ca, { commonName: name, names: [name], usages: ['server', 'client'], days: 1 }, new Date());
    const [ann, bob, own] = await Promise.all(['ann', 'bob', 'own.test'].map(pair));
    const { upstream } = await lab.service('own', {
      speaks: 'https',
      handler: ({ socket }, response) =>
        response.end(`for ${socket.getPeerCertificate().subject?.CN} at ${socket.servername}`),
    });
    Object.assign(upstream, { requestCert: true, rejectUnauthorized: false }).setSecureContext(own);
    await lab.secret('ca', { 'ca.crt': ca.cert });
    await lab.secret('bob', { 'ca.crt': ca.cert, 'tls.crt': bob.cert, 'tls.key': bob.key });
    const toOwn = { service: 'own' };
    await create('pass', { 'ssl-passthrough': true }, toOwn);
    const kept = await create('kept', { 'ssl-passthrough': true, ...guarded }, toOwn);
    const subject = { 'configuration-snippet': 'proxy_set_header X-Who $ssl_client_s_dn;' };
    await create('clients/sibling', subject);
    await create('clients', { 'auth-tls-secret': 'default/ca', 'auth-tls-match-cn': 'CN=(ann|eve)' });
    await create('anybody', subject);
    const verify = { 'backend-protocol': 'HTTPS', 'proxy-ssl-verify': 'on', 'proxy-ssl-secret': 'default/bob' };
    await create('verified', { ...verify, 'proxy-ssl-name': 'own.test', 'proxy-ssl-server-name': 'on' }, toOwn);
    await create('verified/name', { ...verify, 'proxy-ssl-name': 'other.test' }, toOwn);
    await lab.tlsSecret('default', 'twin', 'twin.test', 'www.twin.test');
    await create(
      'twin.test',
      { 'from-to-www-redirect': true },
      { tls: [{ hosts: ['twin.test'], secretName: 'twin' }] },
    );
    await applied();
    const tls = true;
    t.has(await ask('pass', { tls, ...ann }), { certificate: 'own.test', body: 'for ann at pass' });
    t.equal(await outcome('pass'), '200');
    t.equal(await outcome('kept', { tls }), '403');
    t.equal(await outcome('kept', { tls, localAddress: '10.9.0.8' }), '200');
    t.match(await lab.event(kept, 'UnsupportedAnnotation'), /ssl-passthrough is ignored.*access controls/);
    for (const url of ['clients/', 'clients/sibling']) {
      const clients = [{}, { tls }, { tls, ...bob }, { tls, ...ann, servername: 'anybody' }, { tls, ...ann }];
      t.same(await Promise.all(clients.map(async (one) => (await ask(url, one)).status)), [400, 400, 403, 421, 200]);
    }
    const forged = { tls, ...ann, headers: { 'ssl-client-subject-dn': 'CN=root' } };
    t.equal((await ask('clients/sibling', forged)).seen.headers['x-who'], 'CN=ann');
    t.equal((await ask('anybody', forged)).seen.headers['x-who'], undefined);
    t.equal((await ask('verified')).body, 'for bob at own.test');
    t.equal(await outcome('verified/name'), '503');
    t.has(await ask('www.twin.test', { tls }), { status: 308, certificate: 'twin.test' });
    await expectAll(t, {
      'www.twin.test/a': '308 http://twin.test/a',
      'www.twin.test:8080/a': '308 http://twin.test:8080/a',
    });
  });

  await t.test('large headers, CORS, sticky canaries and the Services of Traefik', async (t) => {
    const cookies = Array.from({ length: 15 }, (_, index) => `part${index}=${'x'.repeat(3900)}`);
    await lab.service('login', { handler: (_, response) => response.setHeader('set-cookie', cookies).end() });
    await create('login', { 'proxy-buffer-size': '64k' }, { service: 'login' });
    await create('cors', { 'enable-cors': true, 'cors-allow-origin': 'no-scheme.test, https://a.test, null' });
    await create('sticky', { affinity: 'cookie' });
    await create('sticky', { canary: true, 'canary-weight': 50, 'canary-by-header': 'try' }, { service: 'b' });
    await create('legacy', { affinity: 'cookie' });
    await create(
      'legacy',
      { canary: true, 'canary-weight': 100, 'affinity-canary-behavior': 'legacy' },
      { service: 'b' },
    );
    await lab.service('tls', { speaks: 'https' });
    const annotations = {
      'traefik.ingress.kubernetes.io/service.serversscheme': 'https',
      'traefik.ingress.kubernetes.io/service.sticky.cookie': 'true',
      'traefik.ingress.kubernetes.io/service.serverstransport': 'x',
    };
    await lab.mergePatch(services, { namespace: 'default', name: 'tls' }, { metadata: { annotations } });
    const traefik = await create('traefik', {}, { service: 'tls' });
    await applied();
    t.same((await ask('login', { maxHeaderSize: 70_000 })).headers['set-cookie'], cookies);
    for (const [origin, wanted] of Object.entries({ 'https://a.test': '204', null: '204', 'https://b.test': 'a /' }))
      t.equal(await outcome('cors', { method: 'OPTIONS', headers: { origin } }), wanted, origin);
    for (const [choice, wanted] of Object.entries({ always: 'b /', never: 'a /' })) {
      const set = (await ask('sticky', { tls: true, headers: { try: choice } })).headers['set-cookie'];
      t.match(set, [/; Secure$/, /; Secure$/]);
      const cookie = set.map((line) => line.split(';')[0]).join('; ');
      for (let round = 0; round < 8; round++) t.equal(await outcome('sticky', { headers: { cookie } }), wanted);
    }
    const legacy = await ask('legacy');
    t.same([legacy.by, legacy.headers['set-cookie']], ['b', undefined]);
    t.match(await ask('traefik'), { by: 'tls', headers: { 'set-cookie': [/^INGRESSCOOKIE=(?!.*Secure)/] } });
    t.match(await lab.event(traefik, 'UnsupportedAnnotation'), /serverstransport of service default\/tls/);
  });
}

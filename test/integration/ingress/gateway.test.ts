import { once } from 'node:events';
import { Agent } from 'node:http';
import http2 from 'node:http2';
import { createServer } from 'node:net';
import { text } from 'node:stream/consumers';
import { isDeepStrictEqual } from 'node:util';
import grpc from '@grpc/grpc-js';
import t from 'tap';
import WebSocket, { WebSocketServer } from 'ws';
import {
  customresourcedefinitions,
  endpointslices,
  ingresses,
  secrets,
} from '../../../daemon/apimachinery/types/resources.ts';
import { deleteObjectsOfDisabledParts } from '../../../daemon/node/disabled-parts.ts';
import { serviceAccount } from '../../../daemon/node/identities.ts';
import { inPrivateNetwork } from '../../harness/private-network.ts';
import { gatewayCrds, gatewayObject, resourceOf } from './gateway-crds.ts';
import { ask, by, echo, nodeAddress, ruleOf, startLab, until, upstreamAddress } from './lab.ts';

/** Gateway API with real requests, after the descriptions of its conformance tests. */
if (inPrivateNetwork(t, import.meta.url)) {
  const lab = await startLab(t);
  const { admin } = lab;
  const keyOf = (kind, key) => {
    const [name, namespace = 'default'] = key.split('/').reverse();
    return kind === 'GatewayClass' ? { name } : { namespace, name };
  };
  const create = (kind, key, spec) => {
    const { name, namespace } = keyOf(kind, key);
    // As on the wire, without undefined values.
    return admin.create(resourceOf(kind), JSON.parse(JSON.stringify(gatewayObject(kind, name, spec, { namespace }))));
  };
  const change = (kind, key, spec) => lab.mergePatch(resourceOf(kind), keyOf(kind, key), { spec });
  const get = (kind, key) => admin.get(resourceOf(kind), keyOf(kind, key));
  const gateway = (key, listeners, more = {}) =>
    create('Gateway', key, { gatewayClassName: 'balsa', listeners, ...more });
  const http = (name, port, more = {}) => ({ name, port, protocol: 'HTTP', ...more });
  const https = (name, port, certificate, more = {}) =>
    http(name, port, { protocol: 'HTTPS', tls: { certificateRefs: [certificate] }, ...more });
  const backend = (name, more = {}) => ({ name, port: 80, ...more });
  const to = (name, ...matches) => ({ ...(matches.length > 0 && { matches }), backendRefs: [backend(name)] });
  const route = (key, rules, more = {}) =>
    create('HTTPRoute', key, {
      parentRefs: [{ namespace: 'default', name: 'main' }],
      hostnames: [`${key.split('/').at(-1)}.test`],
      rules,
      ...more,
    });
  const prefix = (value, more = {}) => ({ path: { value }, ...more });
  const pairs = (record) => Object.entries(record).map(([name, value]) => ({ name, value }));
  let marks = 0;
  /** Resolves when HAProxy has all that was created before. */
  const applied = async () => {
    const name = `mark-${marks++}`;
    await route(name, [to('a')]);
    await until(name, async () => (await by(`${name}.test`)) === 'a');
  };
  /** The reasons of the conditions that tell of trouble. */
  const faults = (conditions, generation) =>
    conditions
      .filter(
        ({ type, status, reason, observedGeneration }) =>
          observedGeneration !== generation ||
          !(type === 'Conflicted' ? status === 'False' : status === 'True' && reason === type),
      )
      .map(({ type, status, reason }) => `${type}=${status}:${reason}`)
      .join(' ');
  const summaries = {
    GatewayClass: ({ conditions }, generation) => faults(conditions, generation),
    Gateway: ({ conditions, listeners }, generation) => [
      faults(conditions, generation),
      ...listeners.map((one) => `${one.attachedRoutes} ${faults(one.conditions, generation)}`.trim()),
    ],
    HTTPRoute: ({ parents }, generation) => parents.map(({ conditions }) => faults(conditions, generation)),
  };
  const hasStatus = async (t, kind, key, wanted) => {
    await until(`the status of ${key}`, async () => {
      const { metadata, status } = await get(kind, key);
      const found = (summaries[kind] ?? summaries.HTTPRoute)(status, metadata.generation);
      if (!isDeepStrictEqual(found, wanted)) throw new Error(JSON.stringify(found));
      return true;
    });
    t.pass(`${kind} ${key}: ${wanted}`);
  };
  const answers = async (t, table, options = {}) => {
    for (const [url, wanted, more] of table)
      t.equal(await by(url, { ...options, ...more }), wanted, `${url} ${JSON.stringify(more ?? '')}`);
  };

  for (const name of ['a', 'b', 'c']) await lab.service(name);
  await lab.service('far', { namespace: 'other' });
  await lab.start({ sources: ['gateway'] });

  await t.test('the class comes with the CRDs', async (t) => {
    await lab.installGatewayApi();
    await hasStatus(t, 'GatewayClass', 'balsa', '');
    t.ok((await get('GatewayClass', 'balsa')).status.supportedFeatures.some(({ name }) => name === 'HTTPRoute'));
    await create('GatewayClass', 'theirs', { controllerName: 'example.com/other' });
    await create('GatewayClass', 'tuned', {
      controllerName: 'balsa.io/gateway',
      parametersRef: { group: 'example.com', kind: 'X', name: 'x' },
    });
    await hasStatus(t, 'GatewayClass', 'tuned', 'Accepted=False:InvalidParameters');
    await gateway('main', [http('http', 80, { allowedRoutes: { namespaces: { from: 'All' } } })]);
    await hasStatus(t, 'Gateway', 'main', ['', '0']);
    t.same((await get('Gateway', 'main')).status.addresses, [{ type: 'IPAddress', value: nodeAddress }]);
    t.equal(await by('nothing.test'), 404);
  });

  await t.test('matches and their precedence', async (t) => {
    const headers = (record) => ({ headers: pairs(record) });
    await route('match', [
      to('a', prefix('/')),
      to('b', prefix('/v2/'), headers({ Version: 'two' })),
      to('c', { path: { type: 'Exact', value: '/v2/exact' } }, headers({ version: 'two', color: 'red, "blue"' })),
      to('a', prefix('/v2/longer')),
      to('c', prefix('/m', { queryParams: pairs({ animal: 'blue whale' }) })),
      to('b', prefix('/m', headers({ x: '1' }))),
      to('a', prefix('/m', { method: 'POST' })),
      to('c', { path: { type: 'RegularExpression', value: '/v2/[0-9]+' } }),
      to('c', prefix('/r', { headers: [{ type: 'RegularExpression', name: 'x', value: 'a|b+' }] })),
      to('b', prefix('/v2/longer')),
    ]);
    await route('younger', [to('c', prefix('/v2'), prefix('/own'))], { hostnames: ['match.test'] });
    await route('wild', [to('b', prefix('/w/longer'), prefix('/only'))], { hostnames: ['*.fall.test'] });
    await route('named', [to('a', prefix('/w'))], { hostnames: ['x.fall.test'] });
    await route('any', [to('c', prefix('/any'))], { hostnames: undefined });
    await applied();
    await answers(t, [
      ['match.test/', 'a'],
      ['match.test:1234/v2', 'b'],
      ['match.test/v2/x', 'b'],
      ['match.test/v2x', 'a'],
      ['match.test/V2', 'a'],
      ['match.test/v2/exact', 'c'],
      ['match.test/v2/exact/', 'b'],
      ['match.test/v2/longer/x', 'a', { headers: { version: 'two' } }],
      ['match.test/v2/12', 'c'],
      ['match.test/v2/12x', 'b'],
      ['match.test/', 'b', { headers: { version: 'two' } }],
      ['match.test/', 'a', { headers: { version: 'Two' } }],
      ['match.test/', 'c', { headers: { version: 'two', color: 'red, "blue"' } }],
      ['match.test/m?animal=blue%20whale', 'c'],
      ['match.test/m?Animal=blue%20whale', 'a'],
      ['match.test/m?animal=blue+whale', 'b', { headers: { x: '1' } }],
      ['match.test/m', 'a', { method: 'POST', headers: { x: '1' } }],
      ['match.test/r', 'c', { headers: { x: 'bb' } }],
      ['match.test/r', 'a', { headers: { x: 'ab' } }],
      ['match.test/own', 'c'],
      ['x.fall.test/w/longer', 'a'],
      ['x.fall.test/only', 'b'],
      ['x.fall.test/any', 'c'],
      ['y.z.fall.test/only', 'b'],
      ['fall.test/only', 404],
    ]);
    await hasStatus(t, 'HTTPRoute', 'match', ['']);
  });

  await t.test('weights', async (t) => {
    const own = { filters: [{ type: 'RequestHeaderModifier', requestHeaderModifier: { set: pairs({ for: 'b' }) } }] };
    await route('weights', [
      {
        backendRefs: [
          backend('a', { weight: 6 }),
          backend('c', { weight: 0 }),
          backend('b', { weight: 3, ...own }),
          backend('missing'),
        ],
      },
    ]);
    await applied();
    const agent = new Agent({ keepAlive: true });
    const counts = {};
    for (let i = 0; i < 1000; i++) {
      const { by: name, seen } = await ask('weights.test', { agent });
      const key = `${name}${seen?.headers.for ?? ''}`;
      counts[key] = (counts[key] ?? 0) + 1;
    }
    agent.destroy();
    t.same(Object.keys(counts).sort(), ['500', 'a', 'bb']);
    // More than six standard deviations.
    for (const [key, wanted] of Object.entries({ a: 600, bb: 300, 500: 100 }))
      t.ok(Math.abs(counts[key] - wanted) < 99, `${key}: ${counts[key]}`);
  });

  await t.test('header changes, redirects, rewrites and timeouts', async (t) => {
    const odd = String.raw`100% "$HOME" '#' \x41 %[src]  {a}, if`;
    const filtered = (path, filter, more = to('a')) => ({ ...more, matches: [prefix(path)], filters: [filter] });
    const redirect = (path, requestRedirect) => filtered(path, { type: 'RequestRedirect', requestRedirect }, {});
    const rewrite = (path, urlRewrite) => filtered(path, { type: 'URLRewrite', urlRewrite });
    const replacing = (replacePrefixMatch) => ({ path: { type: 'ReplacePrefixMatch', replacePrefixMatch } });
    const full = { path: { type: 'ReplaceFullPath', replaceFullPath: '/full' } };
    await gateway('high', [http('http', 8080)]);
    await route(
      'filters',
      [
        filtered('/request', {
          type: 'RequestHeaderModifier',
          requestHeaderModifier: { set: pairs({ 'X-Set': odd }), add: pairs({ 'X-Add': 'two' }), remove: ['X-Gone'] },
        }),
        filtered('/response', {
          type: 'ResponseHeaderModifier',
          responseHeaderModifier: { add: pairs({ 'X-New': odd }), remove: ['X-Upstream'] },
        }),
        redirect('/host', { hostname: 'example.org', statusCode: 301 }),
        redirect('/scheme', { scheme: 'https', statusCode: 308 }),
        redirect('/port', { port: 8443, statusCode: 303, ...full }),
        redirect('/old', { statusCode: 307, ...replacing('/new') }),
        redirect('/plain', {}),
        rewrite('/a/b/', replacing('/x/')),
        rewrite('/strip', replacing('/')),
        rewrite('/whole', { hostname: 'example.org', ...full }),
        { ...to('a', prefix('/request-timeout')), timeouts: { request: '200ms' } },
        { ...to('a', prefix('/backend-timeout')), timeouts: { request: '0s', backendRequest: '200ms' } },
        { ...to('a', prefix('/no-timeout')), timeouts: { request: '0s' } },
      ],
      { parentRefs: [{ name: 'main' }, { name: 'high' }] },
    );
    await applied();
    await hasStatus(t, 'Gateway', 'high', ['', '1']);
    const { seen } = await ask('filters.test/request', { headers: { 'x-set': 'old', 'x-add': 'one', 'x-gone': 'x' } });
    t.same([seen.headers['x-set'], seen.headers['x-add'], seen.headers['x-gone']], [odd, 'one, two', undefined]);
    const { headers } = await ask('filters.test/response');
    t.same([headers['x-new'], headers['x-upstream']], [odd, undefined]);
    for (const [path, port, wanted] of [
      ['/host/x?q', 80, '301 http://example.org/host/x?q'],
      ['/scheme', 8080, '308 https://filters.test/scheme'],
      ['/port/x?q', 80, '303 http://filters.test:8443/full?q'],
      ['/old/x', 80, '307 http://filters.test/new/x'],
      ['/plain', 8080, '302 http://filters.test:8080/plain'],
    ]) {
      const response = await ask(`filters.test:${port}${path}`, { port });
      t.equal(`${response.status} ${response.headers.location}`, wanted);
    }
    for (const [path, wanted] of Object.entries({
      '/a/b': '/x',
      '/a/b/': '/x/',
      '/a//%62/c%2Fd?q': '/x/c%2Fd?q',
      '/strip': '/',
      '/strip?q': '/?q',
      '/strip/x': '/x',
      '/whole/x?q': '/full?q',
    }))
      t.equal((await ask(`filters.test${path}`)).seen.url, wanted, path);
    t.equal((await ask('filters.test/whole')).seen.headers.host, 'example.org');
    await answers(t, [
      ['filters.test/request-timeout/never', 504],
      ['filters.test/backend-timeout/never', 504],
      ['filters.test/no-timeout', 'a'],
    ]);
  });

  await t.test('attachment: hostnames, sections, ports, namespaces and kinds', async (t) => {
    await gateway('hosts', [
      http('any', 81),
      http('wild', 81, { hostname: '*.example.com' }),
      http('exact', 81, { hostname: 'one.example.com' }),
      http('selected', 82, {
        allowedRoutes: { namespaces: { from: 'Selector', selector: { matchLabels: { team: 'other' } } } },
      }),
      http('grpc', 83, { allowedRoutes: { kinds: [{ kind: 'GRPCRoute' }] } }),
    ]);
    const on = (key, parent, hostnames, rules = [to('a')]) =>
      route(key, rules, { parentRefs: [{ namespace: 'default', name: 'hosts', ...parent }], hostnames });
    await on('on-any', { sectionName: 'any' }, ['free.test', 'two.example.com', '*.com']);
    await on('on-wild', { sectionName: 'wild' }, undefined, [to('b', prefix('/wild'))]);
    await on('on-exact', { sectionName: 'exact', port: 81 }, ['*.example.com'], [to('c', prefix('/exact'))]);
    await on('other/selected', { port: 82 }, undefined, [to('far')]);
    const refused = [
      ['no-host', { sectionName: 'exact' }, 'NoMatchingListenerHostname'],
      ['no-section', { sectionName: 'none' }, 'NoMatchingParent'],
      ['no-port', { sectionName: 'any', port: 82 }, 'NoMatchingParent'],
      ['not-selected', { port: 82 }, 'NotAllowedByListeners'],
      ['other/foreign', { sectionName: 'any' }, 'NotAllowedByListeners'],
      ['no-kind', { sectionName: 'grpc' }, 'NotAllowedByListeners'],
    ];
    for (const [key, parent] of refused) await on(key, parent, ['refused.test'], [to(key.includes('/') ? 'far' : 'a')]);
    await applied();
    for (const [key, , reason] of refused) await hasStatus(t, 'HTTPRoute', key, [`Accepted=False:${reason}`]);
    await hasStatus(t, 'Gateway', 'hosts', ['', '1', '1', '1', '1', '0']);
    const table = [
      ['free.test', 'a'],
      ['example.com', 'a'],
      ['refused.test', 404],
      ['two.example.com', 404],
      ['a.two.example.com/wild', 'b'],
      ['one.example.com/wild', 404],
      ['one.example.com/exact', 'c'],
      ['two.example.com/exact', 404],
      ['x.test', 'far', { port: 82 }],
    ];
    await answers(t, table, { port: 81 });
  });

  const grant = (name, kind, target) =>
    create('ReferenceGrant', `other/${name}`, {
      from: [{ group: 'gateway.networking.k8s.io', kind, namespace: 'default' }],
      to: [{ group: '', ...target }],
    });

  await t.test('backends that are not resolved answer 500, until a grant allows them', async (t) => {
    await route('missing', [to('nobody')]);
    await route('kind', [{ backendRefs: [backend('a', { group: 'example.com', kind: 'Bucket' })] }]);
    await route('empty', [{}]);
    await route('across', [{ backendRefs: [backend('far', { namespace: 'other' })] }, to('a', prefix('/near'))]);
    await route('partly', [
      {
        ...to('a', prefix('/guarded')),
        filters: [{ type: 'ExtensionRef', extensionRef: { group: 'example.com', kind: 'Auth', name: 'x' } }],
      },
      to('a'),
    ]);
    await route('mirror', [
      { ...to('a'), filters: [{ type: 'RequestMirror', requestMirror: { backendRef: backend('b') } }] },
    ]);
    await grant('wrong', 'HTTPRoute', { kind: 'Service', name: 'another' });
    await applied();
    for (const name of ['missing', 'kind', 'empty', 'across', 'mirror']) t.equal(await by(`${name}.test`), 500, name);
    await answers(t, [
      ['across.test/near', 'a'],
      ['partly.test/guarded', 500],
      ['partly.test', 'a'],
    ]);
    await hasStatus(t, 'HTTPRoute', 'missing', ['ResolvedRefs=False:BackendNotFound']);
    await hasStatus(t, 'HTTPRoute', 'kind', ['ResolvedRefs=False:InvalidKind']);
    await hasStatus(t, 'HTTPRoute', 'empty', ['']);
    await hasStatus(t, 'HTTPRoute', 'across', ['ResolvedRefs=False:RefNotPermitted']);
    await hasStatus(t, 'HTTPRoute', 'partly', [
      'ResolvedRefs=False:InvalidKind PartiallyInvalid=True:UnsupportedValue',
    ]);
    await hasStatus(t, 'HTTPRoute', 'mirror', ['Accepted=False:UnsupportedValue']);
    await grant('right', 'HTTPRoute', { kind: 'Service', name: 'far' });
    await until('the grant', async () => (await by('across.test')) === 'far');
    await admin.delete(resourceOf('ReferenceGrant'), { namespace: 'other', name: 'right' });
    await until('the grant gone', async () => (await by('across.test')) === 500);
  });

  await t.test('TLS, and which Secrets a node may read', async (t) => {
    await lab.tlsSecret('default', 'usual', 'usual.test');
    await lab.tlsSecret('default', 'unused', 'unused.test');
    await lab.tlsSecret('other', 'shop', '*.shop.test', 'a.b.shop.test');
    await gateway('tls', [
      https('any', 443, { name: 'usual' }),
      https('shop', 443, { namespace: 'other', name: 'shop' }, { hostname: '*.shop.test' }),
    ]);
    await create('Gateway', 'not-ours', {
      gatewayClassName: 'theirs',
      listeners: [https('any', 443, { name: 'unused' })],
    });
    await route(
      'secure',
      [
        to('b'),
        { ...to('h2c', prefix('/h2c')), filters: [{ type: 'URLRewrite', urlRewrite: { hostname: 'example.org' } }] },
      ],
      { parentRefs: [{ name: 'tls' }], hostnames: undefined },
    );
    await lab.service('h2c', { appProtocol: 'kubernetes.io/h2c', speaks: 'h2c' });
    await hasStatus(t, 'Gateway', 'tls', ['', '1', '1 ResolvedRefs=False:RefNotPermitted Programmed=False:Invalid']);
    const node = lab.api.clientFor(serviceAccount('balsa-ingress'));
    const read = (namespace, name) =>
      node.list(secrets, { namespace, fieldSelector: `metadata.name=${name},type=kubernetes.io/tls` });
    await t.rejects(read('other', 'shop'), /forbidden/);
    await t.rejects(read('default', 'unused'), /forbidden/);
    await applied();
    t.match(await ask('x.test', { tls: true }), { by: 'b', certificate: 'usual.test' });
    t.equal(await by('x.shop.test', { tls: true }), 404);
    await grant('secrets', 'Gateway', { kind: 'Secret' });
    await until('the certificate', async () => (await ask('x.shop.test', { tls: true })).certificate === '*.shop.test');
    t.match(await ask('a.b.shop.test', { tls: true }), { by: 'b', certificate: '*.shop.test' });
    const session = http2.connect(`https://${nodeAddress}`, { rejectUnauthorized: false });
    t.match(JSON.parse(await text(session.request({ ':authority': 'x.test', ':path': '/h2c' }))), {
      by: 'h2c',
      headers: { ':authority': 'example.org' },
    });
    session.close();
  });

  await t.test('listeners and Gateways that cannot be served harm no other', async (t) => {
    const squatter = createServer().listen(90);
    t.teardown(() => squatter.close());
    const invalid = 'Programmed=False:Invalid';
    await gateway('mixed', [
      http('good', 84, { allowedRoutes: { kinds: [{ kind: 'HTTPRoute' }, { kind: 'NoRoute' }] } }),
      { name: 'udp', port: 85, protocol: 'UDP' },
      http('taken', 90),
      https('no-secret', 86, { name: 'nobody' }),
      https('no-kind', 87, { kind: 'ConfigMap', name: 'usual' }),
      https('second', 80, { name: 'usual' }),
    ]);
    await gateway('nothing', [{ name: 'udp', port: 85, protocol: 'UDP' }]);
    await gateway('fixed', [http('http', 88)], { addresses: [{ value: '192.0.2.1' }] });
    await gateway('tuned', [http('http', 88)], {
      infrastructure: { parametersRef: { group: 'example.com', kind: 'X', name: 'x' } },
    });
    await hasStatus(t, 'Gateway', 'mixed', [
      'Accepted=True:ListenersNotValid',
      '0 ResolvedRefs=False:InvalidRouteKinds',
      `0 Accepted=False:UnsupportedProtocol ${invalid}`,
      `0 Accepted=False:PortUnavailable ${invalid}`,
      `0 ResolvedRefs=False:InvalidCertificateRef ${invalid}`,
      `0 ResolvedRefs=False:InvalidCertificateRef ${invalid}`,
      '0 Accepted=False:ProtocolConflict Conflicted=True:ProtocolConflict Programmed=False:ProtocolConflict',
    ]);
    t.same((await get('Gateway', 'mixed')).status.listeners[0].supportedKinds, [
      { group: 'gateway.networking.k8s.io', kind: 'HTTPRoute' },
    ]);
    await hasStatus(t, 'Gateway', 'nothing', [
      `Accepted=False:ListenersNotValid ${invalid}`,
      `0 Accepted=False:UnsupportedProtocol ${invalid}`,
    ]);
    await hasStatus(t, 'Gateway', 'fixed', [`Accepted=False:UnsupportedAddress ${invalid}`, `0 ${invalid}`]);
    await hasStatus(t, 'Gateway', 'tuned', [`Accepted=False:InvalidParameters ${invalid}`, `0 ${invalid}`]);
    await change('Gateway', 'mixed', { listeners: [http('moved', 89)] });
    await hasStatus(t, 'Gateway', 'mixed', ['', '0']);
    await t.rejects(ask('x.test', { port: 84 }), /ECONNREFUSED|ECONNRESET|hang up/);
    t.equal(await by('match.test'), 'a');
    t.notMatch((await get('Gateway', 'not-ours')).status?.conditions?.[0]?.reason ?? '', /Accepted/);
  });

  await t.test("a route's status follows its parents, and keeps those of other controllers", async (t) => {
    const lastTransitionTime = '2026-01-01T00:00:00Z';
    const theirs = {
      parentRef: { group: 'gateway.networking.k8s.io', kind: 'Gateway', name: 'not-ours' },
      controllerName: 'example.com/other',
      conditions: [{ type: 'Accepted', status: 'True', reason: 'Accepted', message: '', lastTransitionTime }],
    };
    await route('shared', [to('a')], { parentRefs: [{ name: 'not-ours' }] });
    await admin.patch(
      resourceOf('HTTPRoute'),
      keyOf('HTTPRoute', 'shared'),
      { status: { parents: [theirs] } },
      { type: 'merge', subresource: 'status' },
    );
    await change('HTTPRoute', 'shared', { parentRefs: [{ name: 'not-ours' }, { name: 'main' }] });
    await hasStatus(t, 'HTTPRoute', 'shared', ['Accepted=True:Accepted', '']);
    await change('HTTPRoute', 'shared', { parentRefs: [{ name: 'not-ours' }] });
    await hasStatus(t, 'HTTPRoute', 'shared', ['Accepted=True:Accepted']);
  });

  await t.test('gRPC and WebSocket', async (t) => {
    const plain = (value) => value;
    const method = (path) => ({
      path,
      requestSerialize: plain,
      requestDeserialize: plain,
      responseSerialize: plain,
      responseDeserialize: plain,
    });
    const paths = ['/shop.Cart/Add', '/shop.Cart/List', '/shop.Stock/List', '/shop.Stock/Add'];
    for (const [index, name] of ['one', 'two'].entries()) {
      const server = new grpc.Server();
      const answer = (_, done) => done(null, Buffer.from(name));
      server.addService(
        Object.fromEntries(paths.map((path) => [path, method(path)])),
        Object.fromEntries(paths.map((path) => [path, answer])),
      );
      await new Promise((resolve) =>
        server.bindAsync(`${upstreamAddress}:${7000 + index}`, grpc.ServerCredentials.createInsecure(), resolve),
      );
      t.teardown(() => server.forceShutdown());
      await lab.service(name);
      await lab.mergePatch(endpointslices, { namespace: 'default', name }, { ports: [{ port: 7000 + index }] });
    }
    await create('GRPCRoute', 'grpc', {
      parentRefs: [{ name: 'hosts', sectionName: 'grpc' }],
      rules: [
        to('two', { method: { method: 'List' } }),
        to('one', { method: { service: 'shop.Cart' } }),
        { name: 'named', ...to('two', { method: { service: 'shop.Cart', method: 'Add' } }) },
        to('one', { headers: pairs({ version: 'one' }) }),
        to('nobody', { headers: pairs({ version: 'none' }) }),
      ],
    });
    await hasStatus(t, 'GRPCRoute', 'grpc', ['ResolvedRefs=False:BackendNotFound']);
    const sockets = await lab.service('sockets', { appProtocol: 'kubernetes.io/ws' });
    new WebSocketServer({ server: sockets.upstream }).on('connection', (socket) =>
      socket.on('message', (data) => socket.send(`${data}!`)),
    );
    await route('sockets', [to('sockets')]);
    await applied();
    const client = new grpc.Client(`${nodeAddress}:83`, grpc.credentials.createInsecure(), {
      'grpc.enable_http_proxy': 0,
    });
    t.teardown(() => client.close());
    const call = (path, version = 'any') =>
      new Promise((resolve) => {
        const metadata = new grpc.Metadata();
        metadata.set('version', version);
        client.makeUnaryRequest(path, plain, plain, Buffer.from('x'), metadata, (error, answer) =>
          resolve(error ? grpc.status[error.code] : String(answer)),
        );
      });
    await until('gRPC', async () => (await call(paths[0])) === 'two');
    t.same(await Promise.all(paths.map((path) => call(path))), ['two', 'one', 'two', 'UNIMPLEMENTED']);
    t.same([await call(paths[3], 'one'), await call(paths[3], 'none')], ['one', 'UNAVAILABLE']);
    const socket = new WebSocket(`ws://${nodeAddress}/`, { headers: { host: 'sockets.test' } });
    await once(socket, 'open');
    socket.send('hello');
    t.equal(String((await once(socket, 'message'))[0]), 'hello!');
    socket.terminate();
  });

  await t.test('no request fails while routes change, balsad restarts, and Ingresses join', async (t) => {
    const agent = new Agent({ keepAlive: true });
    const seen = new Set();
    let going = true;
    const load = [agent, agent, false].map(async (one) => {
      while (going) seen.add(await by('match.test', { agent: one, method: 'POST', body: 'x' }).catch(String));
    });
    await lab.service('new', { handler: echo('a') });
    await change('HTTPRoute', 'match', { rules: [to('new')] });
    await applied();
    await lab.start();
    await lab.ingress({ name: 'beside' }, { rules: [ruleOf('match.test/ingress', 'c')] });
    await until('the Ingress', async () => (await by('match.test/ingress')) === 'c');
    going = false;
    await Promise.all(load);
    agent.destroy();
    t.same([...seen], ['a']);
  });

  await t.test('--disable takes the classes and the addresses away', async (t) => {
    const ingressAddresses = async () =>
      (await admin.get(ingresses, { namespace: 'default', name: 'beside' })).status.loadBalancer.ingress;
    await until('the address', ingressAddresses);
    await lab.stop();
    await deleteObjectsOfDisabledParts(
      { leader: lab.api, settings: { partsToDelete: async () => ['ingress', 'gateway'] } },
      { config: { disable: ['ingress', 'gateway'] }, logger: { info() {} } },
    );
    t.equal(await ingressAddresses(), undefined);
    await t.rejects(get('GatewayClass', 'balsa'), /not found/);
    t.match((await get('Gateway', 'main')).status, {
      addresses: undefined,
      conditions: [{ status: 'Unknown' }, { status: 'Unknown' }],
    });
    await lab.start();
    await until('the address again', ingressAddresses);
  });

  await t.test('without the CRDs, only the Ingress is left', async (t) => {
    for (const { metadata } of gatewayCrds) await admin.delete(customresourcedefinitions, { name: metadata.name });
    await until('the routes gone', async () => (await by('match.test')) === 404);
    t.equal(await by('match.test/ingress'), 'c');
  });
}

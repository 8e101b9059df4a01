import { createServer } from 'node:https';
import { isDeepStrictEqual } from 'node:util';
import t from 'tap';
import { configmaps, endpointslices, secrets, services } from '../../../daemon/apimachinery/types/resources.ts';
import { serviceAccount } from '../../../daemon/node/identities.ts';
import { createCa, issue } from '../../../daemon/transport/tls/certificate.ts';
import { inPrivateNetwork } from '../../harness/private-network.ts';
import { gatewayObject, resourceOf } from './gateway-crds.ts';
import { ask, echo, nodeAddress, startLab, until } from './lab.ts';

/** Gateways at addresses of their own, with every kind of listener. */
if (inPrivateNetwork(t, import.meta.url)) {
  const lab = await startLab(t);
  const { admin } = lab;
  const namespace = 'default';
  const create = (kind, name, spec, metadata = {}) =>
    admin.create(resourceOf(kind), gatewayObject(kind, name, spec, metadata));
  const get = (kind, name, more = {}) => admin.get(resourceOf(kind), { namespace, name, ...more });
  const says = (kind, name, reason, more = {}) =>
    until(`${reason} of ${name}`, async () =>
      JSON.stringify((await get(kind, name, more)).status).includes(`"reason":"${reason}"`),
    );
  const listener = (name, protocol, port, more = {}) => ({ name, protocol, port, ...more });
  const http = listener('http', 'HTTP', 80);
  const gateway = (name, listeners, more = {}) =>
    create('Gateway', name, { gatewayClassName: 'balsa', listeners, ...more });
  const route = (kind, name, parent, to, { filters = [], ...more } = {}) =>
    create(kind, name, { parentRefs: [parent], rules: [{ filters, backendRefs: [{ name: to, port: 80 }] }], ...more });
  const host = '10.9.0.110';
  const reaches = (by, url, options = {}) =>
    until(`${url} at ${by}`, async () => {
      const answer = await ask(url, { host, ...options });
      return answer.by === by && answer;
    });

  const ca = await createCa('private', new Date());
  const subject = {
    commonName: 'private.test',
    names: ['private.test'],
    usages: ['server', 'client'],
    days: 1,
  } as const;
  const pair = await issue(ca, subject, new Date());
  const caCertificateRefs = [{ kind: 'ConfigMap', name: 'ca' }];
  await admin.create(configmaps, { metadata: { namespace, name: 'ca' }, data: { 'ca.crt': ca.cert } });
  await lab.secret('client', { 'tls.crt': pair.cert, 'tls.key': pair.key });
  await lab.tlsSecret(namespace, 'edge', 'edge');
  for (const name of ['a', 'b']) await lab.service(name);
  await lab.service('secure', { speaks: 'https' });
  const { port, upstream } = await lab.service('private');
  await new Promise((resolve) => upstream.close(resolve));
  createServer({ ...pair, ca: ca.cert, requestCert: true }, echo('private'))
    .listen(port)
    .unref();
  await lab.installGatewayApi();

  const tls = { certificateRefs: [{ name: 'edge' }] };
  const listeners = [
    http,
    listener('any', 'HTTPS', 443, { tls }),
    listener('named', 'HTTPS', 443, { tls, hostname: 'named.test' }),
    listener('pass', 'TLS', 443, { tls: { mode: 'Passthrough' }, hostname: '*.pass.test' }),
    listener('end', 'TLS', 443, { tls, hostname: 'end.test' }),
    listener('tcp', 'TCP', 81),
    listener('strict', 'HTTPS', 444, { tls }),
    listener('lenient', 'HTTPS', 445, { tls }),
  ];
  const perPort = [
    { port: 444, tls: { validation: { caCertificateRefs } } },
    { port: 445, tls: { validation: { caCertificateRefs, mode: 'AllowInsecureFallback' } } },
  ];

  await t.test('addresses', async (t) => {
    await gateway('old', [http]);
    await lab.start({ sources: ['gateway'] });
    await says('Gateway', 'old', 'Programmed');
    const pool = ['10.9.0.100-10.9.0.110'];
    await lab.allocateFrom(t, pool);
    await lab.start({ sources: ['gateway'], pool });
    await gateway('main', listeners, {
      addresses: [{ value: host }],
      allowedListeners: { namespaces: { from: 'Same' } },
      tls: { frontend: { perPort }, backend: { clientCertificateRef: { name: 'client' } } },
    });
    await gateway('second', [http], { infrastructure: { labels: { team: 'b' }, annotations: { note: 'n' } } });
    await gateway('outside', [http], { addresses: [{ value: '10.9.0.200' }] });
    await gateway('ranges', [http], {
      infrastructure: { annotations: { 'service.beta.kubernetes.io/load-balancer-source-ranges': '10.0.0.0/8' } },
    });
    await route('HTTPRoute', 'a', { name: 'main' }, 'a');
    await route('HTTPRoute', 'b', { name: 'second' }, 'b');
    await reaches('a', 'app.test');
    await reaches('b', 'app.test', { host: '10.9.0.100' });
    t.equal((await ask('app.test')).status, 404, "neither is served at the node's address");
    await says('Gateway', 'outside', 'AddressNotUsable');
    await says('Gateway', 'ranges', 'Invalid');
    await until(
      'the old one marked',
      async () => (await get('Gateway', 'old')).metadata.annotations['balsa.io/gateway-address'] === 'nodes',
    );
    t.match((await get('Gateway', 'old')).status.addresses, [{ value: nodeAddress }]);

    const held = async () => (await admin.list(services, { labelSelector: 'team=b' })).items;
    const [{ metadata }] = await held();
    t.match(metadata, { annotations: { note: 'n' }, ownerReferences: [{ kind: 'Gateway', name: 'second' }] });
    await until(
      'the node that may announce it',
      async () => (await admin.get(endpointslices, { namespace, name: metadata.name })).endpoints[0].nodeName === 'one',
    );
    const child = { namespace, name: metadata.name };
    const contentOf = async (resource) => {
      const { spec, endpoints, metadata } = await admin.get(resource, child);
      return [spec, endpoints, metadata.labels, metadata.annotations, metadata.ownerReferences];
    };
    const contents = () => Promise.all([services, endpointslices].map(contentOf));
    const before = await contents();
    for (const [resource, edit] of [
      [services, { spec: { ports: [{ name: 'port-80', port: 81 }] }, metadata: { ownerReferences: null } }],
      [services, { spec: { selector: { app: 'a' }, externalIPs: ['10.9.0.9'] } }],
      [services, { metadata: { labels: null, annotations: { note: 'edited' } } }],
      [endpointslices, { endpoints: [] }],
      [endpointslices, { metadata: { ownerReferences: null } }],
      [endpointslices, { metadata: { labels: null } }],
    ]) {
      await lab.mergePatch(resource, child, edit);
      await until(`${JSON.stringify(edit)} undone`, async () => isDeepStrictEqual(await contents(), before));
    }
    await lab.mergePatch(services, child, { metadata: { annotations: { added: 'a' } } });
    const spec = { infrastructure: { annotations: null } };
    await lab.mergePatch(resourceOf('Gateway'), { namespace, name: 'second' }, { spec });
    await until('only the added annotation', async () =>
      isDeepStrictEqual((await held())[0].metadata.annotations, { added: 'a' }),
    );

    await admin.delete(resourceOf('GatewayClass'), { name: 'balsa' });
    await says('GatewayClass', 'balsa', 'Accepted', { namespace: undefined });
    await reaches('b', 'app.test', { host: '10.9.0.100' });
    t.equal((await held())[0]?.metadata.uid, metadata.uid, 'an absent class releases no address');
    const annotations = { 'balsa.io/gateway-address': 'nodes' };
    await lab.mergePatch(resourceOf('Gateway'), { namespace, name: 'second' }, { metadata: { annotations } });
    await reaches('b', 'app.test', { host: nodeAddress });
    await until('the address given back', async () => (await held()).length === 0);
  });

  await t.test('TLS and TCP routes', async (t) => {
    await route('TLSRoute', 'pass', { name: 'main' }, 'secure', { hostnames: ['a.pass.test'] });
    await route('TLSRoute', 'end', { name: 'main' }, 'b', { hostnames: ['end.test'] });
    await route('TLSRoute', 'lost', { name: 'main' }, 'nobody', { hostnames: ['lost.pass.test'] });
    await route('TCPRoute', 'tcp', { name: 'main' }, 'b');
    t.equal((await reaches('secure', 'a.pass.test', { tls: true })).certificate, 'secure');
    t.equal((await reaches('b', 'end.test', { tls: true })).certificate, 'edge');
    t.notOk((await reaches('b', 'any.test', { port: 81 })).seen.headers['x-real-ip']);
    await says('TLSRoute', 'lost', 'BackendNotFound');
    await until('a closed connection', () =>
      ask('lost.pass.test', { host, tls: true }).then(
        () => false,
        () => true,
      ),
    );
  });

  await t.test('server names and client certificates', async (t) => {
    await reaches('a', 'named.test', { tls: true });
    await reaches(421, 'named.test', { tls: true, servername: 'other.test' });
    await reaches('a', 'app.test', { tls: true, port: 444, ...pair });
    await t.rejects(ask('app.test', { host, tls: true, port: 444 }), { code: /^(ERR_SSL_|EPROTO|ECONNRESET|EPIPE)/ });
    t.equal((await reaches('a', 'app.test', { tls: true, port: 445 })).seen.headers['ssl-client-verify'], 'NONE');
    await says('Gateway', 'main', 'ConfigurationChanged');
  });

  await t.test('CORS', async (t) => {
    const cors = { allowOrigins: ['https://*.shop.test'], allowMethods: ['*'], allowCredentials: true };
    await route('HTTPRoute', 'cors', { name: 'main' }, 'b', {
      hostnames: ['cors.test'],
      filters: [{ type: 'CORS', cors }],
    });
    await reaches('b', 'cors.test', { method: 'OPTIONS' });
    const preflight = async (origin) => {
      const headers = { origin, 'access-control-request-method': 'PUT' };
      return (await reaches(204, 'cors.test', { method: 'OPTIONS', headers })).headers;
    };
    t.match(await preflight('https://a.shop.test'), {
      'access-control-allow-origin': 'https://a.shop.test',
      'access-control-allow-methods': 'PUT',
      'access-control-allow-credentials': 'true',
    });
    t.notMatch(Object.keys(await preflight('https://a.shop.test.example')).join(), /access-control/);
  });

  await t.test('ListenerSets', async (t) => {
    const parentRef = { namespace, name: 'main' };
    const added = listener('added', 'HTTPS', 443, {
      hostname: 'added.test',
      tls: { certificateRefs: [{ name: 'added' }] },
    });
    await lab.tlsSecret(namespace, 'added', 'added.test');
    await create('ListenerSet', 'set', { parentRef, listeners: [added, http] });
    await create('ListenerSet', 'far', { parentRef, listeners: [added] }, { namespace: 'other' });
    await route('HTTPRoute', 'added', { kind: 'ListenerSet', name: 'set' }, 'b');
    t.equal((await reaches('b', 'added.test', { tls: true })).certificate, 'added.test');
    await says('ListenerSet', 'set', 'HostnameConflict');
    await says('ListenerSet', 'far', 'NotAllowed', { namespace: 'other' });
    const node = lab.api.clientFor(serviceAccount('balsa-ingress'));
    await t.rejects(
      node.list(secrets, { namespace: 'other', fieldSelector: 'metadata.name=added,type=kubernetes.io/tls' }),
      /forbidden/,
    );
    await t.rejects(node.list(configmaps, { namespace: 'other', fieldSelector: 'metadata.name=ca' }), /forbidden/);
  });

  await t.test('BackendTLSPolicy, and a CA that is lost', async (t) => {
    const policy = (name, hostname) =>
      create('BackendTLSPolicy', name, {
        targetRefs: [{ kind: 'Service', name: 'private' }],
        validation: { hostname, caCertificateRefs },
      });
    await policy('first', 'private.test');
    await policy('second', 'wrong.test');
    await route('HTTPRoute', 'private', { name: 'main' }, 'private', { hostnames: ['private.test'] });
    await reaches('private', 'private.test');
    await says('BackendTLSPolicy', 'second', 'Conflicted');
    await admin.delete(configmaps, { namespace, name: 'ca' });
    await says('BackendTLSPolicy', 'first', 'NoValidCACertificate');
    await reaches(500, 'private.test');
    await t.rejects(ask('app.test', { host, tls: true, port: 444, ...pair }), {
      code: /^(ERR_SSL_|EPROTO|ECONNRE|EPIPE)/,
    });
  });
}

import { once } from 'node:events';
import type { IncomingMessage } from 'node:http';
import { connect } from 'node:http2';
import { createServer, request } from 'node:https';
import { text } from 'node:stream/consumers';
import type { TLSSocket } from 'node:tls';
import t from 'tap';
import { soon } from '../../lib/testing/eventually.ts';
import { listenDuring } from '../testing/backends.ts';
import { newCa, servingCertificate } from '../testing/certificates.ts';
import type { Answer } from '../testing/http.ts';
import { serveApi } from '../testing/serve-api.ts';

const services = '/apis/apiregistration.k8s.io/v1/apiservices';

interface Seen {
  readonly path: string;
  readonly client: string | undefined;
  readonly headers: IncomingMessage['headers'];
}

const definition = { type: 'object', description: 'A thing.', properties: { size: { type: 'integer' } } };
const kinds = { 'x-kubernetes-group-version-kind': [{ group: 'ext.example.com', version: 'v1', kind: 'Thing' }] };
const thingsPath = '/apis/ext.example.com/v1/namespaces/{namespace}/things';
const openApi: Readonly<Record<string, object>> = {
  '/openapi/v3': { paths: { 'apis/ext.example.com/v1': { serverRelativeURL: '/openapi/v3/own?hash=1' } } },
  '/openapi/v3/own?hash=1': { openapi: '3.0.0', components: { schemas: { 'com.example.Thing': definition } } },
  '/openapi/v2': {
    swagger: '2.0',
    paths: { [thingsPath]: { get: { responses: { 200: { description: 'OK' } } } }, '/healthz': {} },
    definitions: { 'com.example.Thing': { ...definition, ...kinds } },
  },
};

/** An extension server that says what it was asked, and by whom. */
async function startExtension(clientCa: string) {
  const authority = newCa('extension-ca');
  const pair = servingCertificate(authority, 'DNS:extension.default.svc,DNS:localhost');
  const seen: Seen[] = [];
  const server = createServer(
    { ...pair, ca: clientCa, requestCert: true, rejectUnauthorized: true },
    (request, response) => {
      const path = request.url ?? '';
      const client = (request.socket as TLSSocket).getPeerCertificate().subject?.CN as string | undefined;
      seen.push({ path, client, headers: request.headers });
      response.setHeader('content-type', 'application/json');
      if (path === '/apis/ext.example.com/v1') {
        const things = {
          name: 'things',
          singularName: 'thing',
          namespaced: true,
          kind: 'Thing',
          verbs: ['get', 'list'],
        };
        response.end(
          JSON.stringify({ kind: 'APIResourceList', groupVersion: 'ext.example.com/v1', resources: [things] }),
        );
      } else if (path.startsWith('/openapi/')) {
        const document = openApi[path];
        response.writeHead(document === undefined ? 404 : 200).end(JSON.stringify(document));
      } else if (path.endsWith('/moved')) {
        response.writeHead(302, { location: 'https://elsewhere.example/' }).end();
      } else if (request.method === 'POST' || path.endsWith('/echo')) {
        void text(request).then((body) => response.writeHead(201).end(body));
      } else {
        response.end(JSON.stringify({ kind: 'ThingList', apiVersion: 'ext.example.com/v1', metadata: {}, items: [] }));
      }
    },
  );
  const port = await listenDuring(t, server);
  return { seen, port, caBundle: btoa(authority.cert), close: () => server.close().closeAllConnections() };
}

t.test('aggregated APIs', async (t) => {
  const { server, http, connectAs } = await serveApi(t);
  const extension = await startExtension(server.ca);
  const condition = async (name: string, wanted: (one: Answer['body']) => boolean): Promise<Answer['body']> => {
    for await (const { object } of http.watch(`${services}?watch=true&fieldSelector=metadata.name=${name}`)) {
      const found = object.status?.conditions?.find((one: { type: string }) => one.type === 'Available');
      if (found !== undefined && wanted(found)) return found;
    }
    throw new Error('the watch ended');
  };

  await t.test('without its Service an API is unavailable', async (t) => {
    const made = await http.post(services, {
      metadata: { name: 'v1.ext.example.com' },
      spec: {
        group: 'ext.example.com',
        version: 'v1',
        groupPriorityMinimum: 100,
        versionPriority: 10,
        caBundle: extension.caBundle,
        service: { namespace: 'default', name: 'extension', port: extension.port },
      },
    });
    t.equal(made.code, 201);
    const found = await condition('v1.ext.example.com', ({ status }) => status === 'False');
    t.match(found, { reason: 'ServiceNotFound', message: 'service/extension in "default" is not present' });
    const answer = await http.get('/apis/ext.example.com/v1/namespaces/default/things');
    t.equal(answer.code, 503);
    t.equal(answer.text, 'service unavailable\n');
  });

  await t.test('with it, requests are passed on in the name of who asks', async (t) => {
    await http.post('/api/v1/namespaces/default/services', {
      metadata: { name: 'extension' },
      spec: { type: 'ExternalName', externalName: 'localhost' },
    });
    t.match(await condition('v1.ext.example.com', ({ status }) => status === 'True'), {
      reason: 'Passed',
      message: 'all checks passed',
    });
    const path = '/apis/ext.example.com/v1/namespaces/default/things?limit=5';
    const answer = await http.get(path, { 'x-remote-user': 'forged', authorization: '' });
    t.equal(answer.code, 200);
    t.equal(answer.body.kind, 'ThingList');
    const seen = extension.seen.find((one) => one.path === path)!;
    t.equal(seen.client, 'front-proxy-client');
    t.equal(seen.headers['x-remote-user'], 'admin');
    t.match(seen.headers['x-remote-group'], 'system:masters');
    t.equal(seen.headers.authorization, undefined);
    t.same((await http.post(path, { a: 1 })).body, { a: 1 });
    await t.test('a body is passed on as a body, and never becomes a request of its own', async (t) => {
      const forged = 'GET /forged HTTP/1.1\r\nHost: a\r\nX-Remote-User: root\r\n\r\n';
      const echo = '/apis/ext.example.com/v1/things/echo';
      const tls = { ...server.admin, ca: server.ca };
      const session = connect(server.api.url, tls);
      t.teardown(() => session.close());
      const overHttp1 = async (method: string, headers: Record<string, string | number>) => {
        const sent = request(server.api.url + echo, { ...tls, method, headers, agent: false }).end(forged);
        const [response] = await once(sent, 'response');
        return text(response);
      };
      const announced = { 'content-length': forged.length };
      for (const method of ['DELETE', 'OPTIONS', 'POST', 'GET']) {
        const expected = method === 'GET' ? '' : forged;
        t.equal(await overHttp1(method, { 'transfer-encoding': 'chunked' }), expected, `${method} in chunks`);
        t.notOk(extension.seen.some((one) => one.path === '/forged'));
        t.equal(await overHttp1(method, announced), expected, `${method} with a length`);
        const stream = session.request({ ':method': method, ':path': echo }, { endStream: false });
        t.equal(await text(stream.end(forged)), expected, `${method} over HTTP/2`);
      }
      t.match(
        await overHttp1('POST', { ...announced, connection: 'Upgrade', upgrade: 'other' }),
        'invalid upgrade response: status code 201',
        'nor is one waited for',
      );
    });
    t.equal((await http.get('/apis/ext.example.com/v1/things/moved')).code, 502, 'clients are sent nowhere else');
    const foreign = Buffer.from('Zoë 李').toString('latin1');
    await http.get(path, { 'impersonate-user': foreign, 'impersonate-group': 'system:masters' });
    t.equal(extension.seen.findLast((one) => one.path === path)!.headers['x-remote-user'], foreign);
    const self = await http.post(
      '/apis/authentication.k8s.io/v1/selfsubjectreviews',
      {},
      { 'impersonate-user': foreign },
    );
    t.equal(self.body.status.userInfo.username, 'Zoë 李', 'names in headers are UTF-8');

    const { paths } = (await http.get('/openapi/v3')).body;
    const url = paths['apis/ext.example.com/v1'].serverRelativeURL;
    t.match((await http.get(url)).body, openApi['/openapi/v3/own?hash=1'], 'its kinds are explained');
    const whole = (await http.get('/openapi/v2')).body;
    t.ok(whole.paths[thingsPath]);
    t.notOk(whole.paths['/healthz']);
    t.match(whole.definitions, { 'com.example.Thing': kinds, 'io.k8s.api.core.v1.Pod': { type: 'object' } });

    const groups = (await http.get('/apis')).body.groups.map(({ name }: { name: string }) => name);
    t.ok(groups.includes('ext.example.com'));
    const accept = 'application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList';
    const { items } = (await http.get('/apis', { accept })).body;
    const found = items.find(({ metadata }: Answer['body']) => metadata.name === 'ext.example.com');
    t.match(found.versions[0], {
      freshness: 'Current',
      resources: [{ resource: 'things', singularResource: 'thing' }],
    });
  });

  await t.test('a caller without permission never reaches the extension server', async (t) => {
    const nobody = connectAs('nobody');
    const asked = () => extension.seen.filter(({ path }) => path.includes('/things')).length;
    const before = asked();
    t.equal((await nobody.get('/apis/ext.example.com/v1/namespaces/default/things')).code, 403);
    t.equal(asked(), before);
  });

  await t.test('an extension server that is gone is unavailable, and forgotten with its APIService', async (t) => {
    extension.close();
    await http.merge('/api/v1/namespaces/default/services/extension', { metadata: { labels: { touched: 'yes' } } });
    const found = await condition('v1.ext.example.com', ({ status }) => status === 'False');
    t.equal(found.reason, 'FailedDiscoveryCheck');
    t.match(found.message, /^failing or missing response from https:\/\/localhost:\d+\/apis\/ext\.example\.com\/v1: /);
    const outages = async () => (await http.get('/metrics')).text.match(/^aggregator_unavailable_apiservice_total.*/gm);
    t.strictSame(
      await outages(),
      ['aggregator_unavailable_apiservice_total{name="v1.ext.example.com",reason="FailedDiscoveryCheck"} 1'],
      'the time before it was first available is no outage',
    );
    await http.delete(`${services}/v1.ext.example.com`);
    await soon('its series is gone', async () => (await outages()) === null);
    t.equal((await http.get('/apis/other.example.com/v1')).code, 404);
  });
});

import { execFile, execFileSync } from 'node:child_process';
import { once } from 'node:events';
import http2 from 'node:http2';
import type { Socket } from 'node:net';
import { text } from 'node:stream/consumers';
import { promisify } from 'node:util';
import t from 'tap';
import { endpointslices, ingresses } from '../../../daemon/apimachinery/types/resources.ts';
import { ManualReachability } from '../../../daemon/client/testing/manual-reachability.ts';
import { eventually } from '../../../daemon/lib/testing/eventually.ts';
import { inPrivateNetwork } from '../../harness/private-network.ts';
import { ask, echo, nodeAddress, ruleOf, startLab, until, upstreamAddress } from './lab.ts';

/** What happens on long-lived connections. It differs between HAProxy's versions, so this runs on both stacks. */
if (inPrivateNetwork(t, import.meta.url)) {
  const lab = await startLab(t);
  const version = Number(/version (\d+\.\d)/.exec(execFileSync('haproxy', ['-v'], { encoding: 'utf8' }))?.[1]);
  const protocols = ['http', 'h2c'];
  let drops = 0;
  let resets = 0;
  let endStream = (): unknown => undefined;
  for (const name of protocols) {
    const sockets: Socket[] = [];
    const { upstream } = await lab.service(name, {
      speaks: name,
      appProtocol: name,
      async handler(request, response) {
        if (request.url === '/stream') {
          endStream = () => response.end('end');
          return response.write('.');
        }
        if (request.url === '/reset-once' && resets++ === 0) return request.socket.resetAndDestroy();
        if (request.url !== '/drop') return echo(name)(request, response);
        await text(request);
        drops++;
        for (const socket of sockets.splice(0)) socket.destroy();
      },
    });
    upstream.on('connection', (socket) => sockets.push(socket));
    await lab.ingress({ name }, { rules: [ruleOf(name, name)] });
  }
  await lab.start({ sources: ['ingress'] });
  await until('the routes', async () => (await ask('h2c')).by === 'h2c');

  const connect = (t) => {
    const session = http2.connect(`https://${nodeAddress}`, { rejectUnauthorized: false, servername: 'any' });
    t.teardown(() => session.destroy());
    return session;
  };
  const post = async (session, host: string, path = '/') => {
    const stream = session.request({ ':method': 'POST', ':authority': host, ':path': path }).end('x');
    const [headers] = await once(stream, 'response');
    return { status: headers[':status'], body: await text(stream) };
  };
  const moveTo = (name: string, ...addresses: string[]) =>
    lab.mergePatch(
      endpointslices,
      { namespace: 'default', name },
      { endpoints: addresses.map((address) => ({ addresses: [address] })) },
    );

  await t.test('uploads get a large window where HAProxy does not size it', async (t) => {
    const session = connect(t);
    const [{ initialWindowSize }] = await once(session, 'remoteSettings');
    // From 3.1 the window grows with the upload, and a fixed one would block the connection's other streams.
    t.equal(initialWindowSize > 500_000, version < 3.1);
  });

  await t.test('a POST that the backend drops is not repeated', async (t) => {
    for (const host of protocols) {
      const session = connect(t);
      await text(session.request({ ':authority': host }));
      await post(session, host);
      drops = 0;
      t.match(await post(session, host, '/drop'), { status: 502 }, host);
      t.equal(drops, 1);

      // gRPC shares the backend's connections on every HAProxy.
      const call = { ':method': 'POST', ':authority': host, 'content-type': 'application/grpc' };
      await text(session.request(call).end('x'));
      const dropped = session.request({ ...call, ':path': '/drop' }).end('x');
      const [headers] = await once(dropped.resume(), 'response');
      t.equal(headers[':status'], 502, `${host}, gRPC`);

      // Like a browser, curl sends a request again if a connection that it has reused closes without an answer.
      drops = 0;
      const urls = ['/', '/drop'].map((path) => `http://${nodeAddress}${path}`);
      const flags = ['-s', '--noproxy', '*', '-H', `Host: ${host}`, '-d', 'x', '-w', '%{http_code}'];
      t.match((await promisify(execFile)('curl', [...flags, ...urls])).stdout, /502$/);
      t.equal(drops, 1, `${host}, HTTP/1.1`);
    }
  });

  await t.test('a GET whose connection is reset, as for a lost node, is repeated', async (t) => {
    t.equal((await ask('http/reset-once')).status, 200);
    t.equal(resets, 2);
  });

  await t.test('a removed endpoint gets no new request, and keeps those in flight', async (t) => {
    for (const host of protocols) {
      let session = connect(t);
      const stream = session.request({ ':authority': host, ':path': '/stream' });
      await once(stream, 'response');
      // More moves than the backend has slots.
      for (const address of [3, 4, 3, 5, 6, 7].map((last) => `10.9.0.${last}`)) {
        await moveTo(host, address);
        await eventually(
          `${host} at ${address}`,
          async () => {
            if (session.closed || session.destroyed) session = connect(t);
            return JSON.parse((await post(session, host)).body).at === address;
          },
          30_000,
          25,
        );
      }
      endStream();
      t.equal(await text(stream), '.end', host);
    }
  });

  await t.test('a POST goes to another endpoint if it cannot connect', async (t) => {
    await moveTo('http', upstreamAddress, '10.9.1.1');
    await until('the move', async () => (await ask('http')).seen.at === upstreamAddress);
    const session = connect(t);
    for (let round = 0; round < 4; round++) t.match(await post(session, 'http'), { status: 200 });
  });

  await t.test('endpoints on a suspected node get no new request', async (t) => {
    const reachability = new ManualReachability();
    const suspected = { silence: 'suspected', part: 'machine' } as const;
    const [near, far] = ['10.9.0.11', '10.9.0.12'];
    const key = { namespace: 'default', name: 'http' };
    const endpoints = [
      { addresses: [near], nodeName: 'near' },
      { addresses: [far], nodeName: 'far' },
    ];
    const servedBy = (...addresses: string[]) =>
      eventually(`answers from ${addresses}`, async () => {
        const seen = new Set<string>();
        for (let round = 0; round < 6; round++) seen.add((await ask('http')).seen?.at);
        return `${[...seen].sort()}` === `${addresses}`;
      });
    await lab.stop();
    await lab.mergePatch(endpointslices, key, { endpoints });
    const router = await lab.start({ sources: ['ingress'], reachability });
    await servedBy(near, far);
    t.same(reachability.followed, ['far', 'near']);

    const pid = lab.pid();
    reachability.set({ far: suspected });
    await servedBy(near);
    const stream = connect(t).request({ ':authority': 'http', ':path': '/stream' });
    await once(stream, 'response');
    reachability.set({ near: suspected });
    await servedBy(far);
    endStream();
    t.equal(await text(stream), '.end', 'a request in flight goes on');
    t.equal(lab.pid(), pid, 'HAProxy was not reloaded');

    const annotations = { 'nginx.ingress.kubernetes.io/affinity': 'cookie' };
    await lab.mergePatch(ingresses, key, { metadata: { annotations } });
    const cookie = await eventually('a cookie', async () => (await ask('http')).headers['set-cookie']?.[0]);
    await servedBy(far);
    reachability.set({ far: suspected });
    await servedBy(near);
    t.equal((await ask('http', { headers: { cookie } })).seen.at, near, 'a sticky client moves');

    // Neither verdicts nor removals wait for a sync of the routes.
    router.addSource('gateway', () => {
      throw new Error('these routes cannot be computed');
    });
    reachability.set({ near: suspected, far: suspected });
    await servedBy(near, far);
    await moveTo('http', far);
    await servedBy(far);
  });

  await t.test('HAProxy moves to the addresses of --ingress-bind-address', async (t) => {
    const answer = (host: string, tls = false) =>
      ask('h2c', { host, tls }).then(
        ({ by }) => by,
        ({ code }) => code,
      );
    const hasEndpoint = async () => {
      const { items } = await lab.admin.list(endpointslices, {
        labelSelector: 'kubernetes.io/service-name=balsa-ingress',
      });
      return items.length > 0;
    };
    const [second, third] = ['10.9.0.20', '10.9.0.30'];
    t.equal(await answer(third), 'h2c');
    await lab.start({ sources: ['ingress'], bindAddresses: [nodeAddress, second] });
    await until('other addresses refuse', async () => (await answer(third)) === 'ECONNREFUSED');
    for (const tls of [false, true]) {
      const answers = await Promise.all([nodeAddress, second, third].map((host) => answer(host, tls)));
      t.strictSame(answers, ['h2c', 'h2c', 'ECONNREFUSED']);
    }
    await until("the proxy's Service has the node's address", hasEndpoint);

    await lab.start({ sources: ['ingress'], bindAddresses: [third] });
    await until("the node's address refuses", async () => (await answer(nodeAddress)) === 'ECONNREFUSED');
    t.equal(await answer(third), 'h2c');
    await until("the proxy's Service loses the node's address", async () => !(await hasEndpoint()));
  });
}

import { createServer } from 'node:https';
import { connect } from 'node:net';
import t from 'tap';
import { listenOnLoopback } from '../lib/testing/listen.ts';
import { createCa, issue } from '../transport/tls/certificate.ts';
import { runJob } from '../volumes/operations/leader/node-jobs.ts';
import { openKubelets } from './server-kubelets.ts';

const ca = await createCa('test', new Date());

async function startKubelet(t, ...names) {
  const leaf = { commonName: 'system:node:n', organizations: [], names: ['n', '127.0.0.1', ...names] };
  const kubelet = { requests: 0 };
  const server = createServer(await issue(ca, { ...leaf, usages: ['server'], days: 1 }, new Date()), (_, response) =>
    response.end(JSON.stringify({ state: 'Done', result: ++kubelet.requests })),
  );
  const port = await listenOnLoopback(server);
  t.teardown(() => server.close().closeAllConnections());
  const status = {
    addresses: [{ type: 'InternalIP', address: '127.0.0.1' }],
    daemonEndpoints: { kubeletEndpoint: { Port: port } },
  };
  const dialerFor = (key, address) => ({ key, dial: async () => connect(address) });
  const client = { get: async () => ({ metadata: { name: 'n' }, status }) };
  const context = { config: undefined, onStop: (stop) => t.teardown(stop) };
  const kubelets = openKubelets({ ca: ca.cert } as never, dialerFor, context);
  return (input) =>
    runJob(kubelets(client as never), 'n', { input } as never, { signal: new AbortController().signal });
}

t.test("an agent with a server's name and address gets no input that is for a server", async (t) => {
  const run = await startKubelet(t);
  t.equal(await run({}), 1);
  for (const attempt of ['with a kept connection', 'with a TLS session'])
    await t.rejects(run({ isForServer: true }), { message: /an agent answers/ }, attempt);
  t.equal(await run({}), 2, 'it has seen no request in between');
});

t.test('a server does', async (t) => t.equal(await (await startKubelet(t, 'localhost'))({ isForServer: true }), 1));

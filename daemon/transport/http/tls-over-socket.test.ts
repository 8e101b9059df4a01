import { once } from 'node:events';
import { connect } from 'node:net';
import { Worker } from 'node:worker_threads';
import t from 'tap';
import { createCa } from '../tls/certificate.ts';
import { openRequest } from './client.ts';
import { DialingAgent } from './dialer.ts';
import { ProxyAgent } from './proxy-agent.ts';

// In another thread, so that the server answers while the client's thread stands still.
const servers = `
const { parentPort, workerData } = require('node:worker_threads');
const server = require('node:https').createServer(workerData, (_, response) => response.end());
const proxy = require('node:http').createServer().on('connect', (_, client) => {
  const upstream = require('node:net').connect(server.address().port, '127.0.0.1');
  client.write('HTTP/1.1 200 OK\\r\\n\\r\\n');
  require('node:stream').pipeline(client, upstream, client, () => {});
});
server.listen(0, '127.0.0.1', () => proxy.listen(0, '127.0.0.1', () =>
  parentPort.postMessage([server.address().port, proxy.address().port])));`;
const { cert, key } = await createCa('server', new Date());
const worker = new Worker(servers, { eval: true, execArgv: [], workerData: { cert, key } });
t.teardown(() => worker.terminate());
const [[port, proxyPort]] = await once(worker, 'message');
const host = '127.0.0.1';

const standStill = (): void => void Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 300);

/** The client loses the CPU right after the request has got its socket. */
async function statusThrough(agent, options = {}): Promise<number> {
  const createConnection = agent.createConnection.bind(agent);
  agent.createConnection = (given, done) =>
    createConnection(given, (...result) => {
      done(...result);
      standStill();
    });
  const request = openRequest('https', { host, port, agent, rejectUnauthorized: false, ...options });
  const [response] = await once(request.end(), 'response');
  return response.resume().statusCode;
}

t.test("a quick server's handshake does not fail a request over a dialer or a proxy", async (t) => {
  const dial = async () => {
    const socket = connect(port, host);
    await once(socket, 'connect');
    return socket;
  };
  t.equal(await statusThrough(new DialingAgent(), { dialer: { key: '', dial } }), 200);
  t.equal(await statusThrough(new ProxyAgent({}, { protocol: 'http', host, port: proxyPort })), 200);
});

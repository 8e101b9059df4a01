import { once } from 'node:events';
import { createServer, type ServerResponse } from 'node:http';
import { createServer as createHttp2Server } from 'node:http2';
import type { Server } from 'node:net';
import t from 'tap';
import type { Probe } from '../../apimachinery/types/core-v1.ts';
import { eventually, until } from '../../lib/testing/eventually.ts';
import { listenOnLoopback } from '../../lib/testing/listen.ts';
import { PodFreezes } from '../../volumes/backups/node/reading/pod-freezes.ts';
import { HollowRuntime } from '../hollow/hollow-runtime.ts';
import { runHook } from '../pods/lifecycle-hooks.ts';
import { probeGrpc, probeHttp, probeTcp } from './handlers.ts';
import { ProbeWorker } from './probe-worker.ts';

const container = { name: 'c' };
const stall = (ms: number) => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms);

async function listen(server: Server): Promise<number> {
  const port = await listenOnLoopback(server);
  t.teardown(() => server.close());
  return port;
}

t.test('a stall that outlasts the timeout fails no probe', async (t) => {
  const port = await listen(createServer((_, response) => response.end()));
  const grpcPort = await listen(
    createHttp2Server((request, response) => {
      request.resume().on('end', () => {
        response.addTrailers({ 'grpc-status': '0' });
        response.end(Buffer.from([0, 0, 0, 0, 2, 8, 1]));
      });
    }),
  );
  const findings = Promise.all([
    probeHttp({ port }, container, '127.0.0.1', 1000),
    probeTcp('127.0.0.1', port, 1000),
    probeGrpc({ port: grpcPort }, '127.0.0.1', 1000),
  ]);
  stall(1100);
  t.same(
    (await findings).map(({ outcome }) => outcome),
    ['success', 'success', 'success'],
  );
});

/** Starts the readiness probe of a pod on the loopback address. `events` gets the events of its container. */
function startWorker(probe: Probe, { podIp = '127.0.0.1', events = [], ...more } = {}) {
  const worker = new ProbeWorker({
    kind: 'readiness',
    probe,
    target: { pod: { metadata: { uid: 'u' }, spec: {} }, container, containerId: 'id', startedAtMs: 0, podIp },
    runtime: new HollowRuntime(),
    events: { container: (_pod, _container, ...words) => events.push(words.join(' ')) },
    logger: { debug() {} },
    freezes: new PodFreezes(),
    started: () => true,
    onChange() {},
    ...more,
  } as never);
  t.teardown(() => worker.stop());
  return worker;
}

async function firstResult(probe: Probe, more = {}) {
  const worker = startWorker({ ...probe, failureThreshold: 1 }, { kind: 'liveness', ...more });
  await until(() => worker.counts.success + worker.counts.failure > 0);
  worker.stop();
  return worker.outcome;
}

t.test('a container that has started is found long before its next regular probe', async (t) => {
  for (const kind of ['readiness', 'startup']) {
    let requests = 0;
    const port = await listen(createServer((_, response) => response.writeHead(++requests > 3 ? 200 : 503).end()));
    const events: string[] = [];
    const worker = startWorker({ httpGet: { port }, periodSeconds: 3600, failureThreshold: 2 }, { kind, events });
    await eventually(`the ${kind} probe succeeds`, () => worker.outcome === 'success');
    worker.stop();
    t.same([requests, worker.counts.failure, events.length], [4, 1, 1], 'only the regular failure counts');
  }
});

t.test('a probe between the periods that hangs does not delay the regular probe', async (t) => {
  const hanging: ServerResponse[] = [];
  let requests = 0;
  const server = createServer((_, response) => {
    if (++requests === 2) hanging.push(response);
    else response.writeHead(requests === 1 ? 503 : 200).end();
  });
  const probe = { httpGet: { port: await listen(server) }, periodSeconds: 3, timeoutSeconds: 3600 };
  const worker = startWorker(probe);
  await eventually('the probe succeeds', () => worker.outcome === 'success');
  worker.stop();
  t.equal(requests, 3);
  for (const response of hanging) response.end();
});

t.test('a server that hangs up during a stall is asked again; one that hangs fails', async (t) => {
  const impatient = createServer((_, response) => response.end()).once('connection', (socket) => {
    socket.destroy();
    stall(1600);
  });
  t.equal(await firstResult({ httpGet: { port: await listen(impatient) } }), 'success');
  const hung = createServer(() => {});
  t.equal(await firstResult({ httpGet: { port: await listen(hung) }, timeoutSeconds: 0.1 }), 'failure');
});

t.test('a redirect to another host succeeds with a warning', async (t) => {
  const port = await listen(
    createServer((_, response) => response.writeHead(302, { location: `http://localhost:${port}/` }).end('moved')),
  );
  const events: string[] = [];
  for (const httpGet of [{ port }, { port, host: '127.0.0.1' }])
    t.equal(await firstResult({ httpGet }, { events }), 'success');
  const warning = 'Warning ProbeWarning Liveness probe warning: Probe terminated redirects, Response body: ';
  t.strictSame([...new Set(events)], [`${warning}moved`, warning], 'the answer of a named host is not shown');
});

t.test('a probe that a freeze interrupts is repeated after the thaw', async (t) => {
  const freezes = new PodFreezes();
  let isFrozen = false;
  const server = createServer((_, response) => isFrozen || response.end()).once('connection', (socket) => {
    isFrozen = true;
    void freezes.during(['u'], async () => {
      await once(socket, 'close');
      isFrozen = false;
    });
  });
  t.equal(await firstResult({ httpGet: { port: await listen(server) }, timeoutSeconds: 0.5 }, { freezes }), 'success');
});

t.test('a verdict does not wait for a runtime that hangs, and the diagnosis follows', async (t) => {
  const server = createServer();
  const port = await listen(server);
  await once(server.close(), 'close');
  const answers = [];
  const runtime = { containerPid: () => new Promise((resolve) => answers.push(resolve)) };
  const probe = { tcpSocket: { port }, failureThreshold: 1, periodSeconds: 0.01 };
  const worker = startWorker(probe, { before: 'success', runtime });
  await until(() => worker.counts.failure > 2);
  t.same([worker.outcome, answers.length], ['failure', 1]);
  answers[0]();
  await until(() => worker.diagnosis !== undefined);
  worker.stop();
  t.equal(worker.diagnosis.reason, 'ConnectionRefused');
});

t.test('a period beyond the range of a timer is not taken for none', async (t) => {
  const tcpSocket = { port: await listen(createServer()) };
  const rare = startWorker({ tcpSocket, periodSeconds: 2 ** 31 - 1 });
  await until(() => rare.counts.success > 0);
  const frequent = startWorker({ tcpSocket, periodSeconds: 0.01 });
  await until(() => frequent.counts.success > 3);
  frequent.stop();
  t.equal(rare.counts.success, 1);
});

t.test("the probe of a pod without an address does not reach the node's loopback address", async (t) => {
  const { counts } = startWorker({ tcpSocket: { port: await listen(createServer()) } }, { podIp: '' });
  await until(() => counts.success + counts.failure + counts.unknown > 0);
  t.strictSame(counts, { success: 0, failure: 0, unknown: 1 });
});

t.test("a failed hook's message has only the beginning of its output", async (t) => {
  const execSync = async () => ({ exitCode: 1, stdout: Buffer.alloc(2 ** 20, 'x'), stderr: Buffer.alloc(0) });
  const hook = runHook({ runtime: { execSync }, handler: { exec: { command: ['c'] } } } as never);
  t.equal(await hook.catch(({ message }) => message.length), "command 'c' exited with 1: ".length + 10 * 1024);
});

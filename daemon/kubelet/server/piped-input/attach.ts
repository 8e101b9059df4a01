// Attaches a client to a container through containerd's streaming server, which must not see an output close meanwhile.
import { closeSync } from 'node:fs';
import type { Duplex } from 'node:stream';
import { type Process, TasksService as Tasks } from '../../../../proto/generated/containerd/tasks.ts';
import type { Status } from '../../../apimachinery/types/meta-v1.ts';
import { unbracketHost } from '../../../lib/host-port.ts';
import { openRequest } from '../../../transport/http/client.ts';
import { SpdyConnection } from '../../../transport/spdy/connection.ts';
import type { ContainerRuntime } from '../../runtime/runtime.ts';
import type { UnaryClient } from '../../unary-client.ts';
import { RuntimeSocket } from '../runtime-socket.ts';
import { type CommandClient, type OutputName, outputNames, successStatus } from './command-client.ts';
import { callTimeoutMs, hasNoReader, openFifoToWrite } from './exec.ts';
import { spdyProtocol } from './spdy-client.ts';

/** Becomes a second writer of the container's outputs, so that containerd does not see them end. Returns those that are still open. */
function holdOutputs(task: Process, client: CommandClient, holds: DisposableStack): OutputName[] {
  return outputNames.filter((name) => {
    if (!client.outputs[name] || task[name] === '') return false;
    try {
      holds.adopt(openFifoToWrite(task[name]), closeSync);
      return true;
    } catch (error) {
      if (hasNoReader(error)) return false;
      throw error;
    }
  });
}

function dial(url: URL): Promise<{ socket: Duplex; head: Buffer }> {
  const address = { host: unbracketHost(url.hostname), port: Number(url.port) };
  return new Promise((resolve, reject) => {
    const request = openRequest('http', {
      ...address,
      method: 'POST',
      path: url.pathname + url.search,
      headers: { connection: 'Upgrade', upgrade: 'SPDY/3.1', 'x-stream-protocol-version': spdyProtocol },
      createConnection: () => new RuntimeSocket().connect(address).setNoDelay(true),
    });
    const timer = setTimeout(() => request.destroy(new Error('the streaming server does not answer')), callTimeoutMs);
    request.on('close', () => clearTimeout(timer)).on('error', reject);
    request.on('response', ({ statusCode }) =>
      request.destroy(new Error(`the streaming server answered ${statusCode}`)),
    );
    request.on('upgrade', (_, socket, head) => resolve({ socket, head }));
    request.end();
  });
}

interface Container {
  readonly runtime: ContainerRuntime;
  readonly containerd: UnaryClient;
  readonly containerId: string;
  readonly task: Process;
}

/** Resolves with containerd's verdict on the session. */
export function attach(container: Container, client: CommandClient): Promise<Status> {
  const cleanUp = new DisposableStack();
  return relay(container, client, cleanUp).finally(() => cleanUp.dispose());
}

async function relay(
  { runtime, containerd, containerId, task }: Container,
  client: CommandClient,
  cleanUp: DisposableStack,
): Promise<Status> {
  const holds = cleanUp.use(new DisposableStack());
  const outputs = holdOutputs(task, client, holds);
  const streams = { stdin: true, stdout: outputs.includes('stdout'), stderr: outputs.includes('stderr') };
  const { socket, head } = await dial(new URL(await runtime.attach({ containerId, tty: false, ...streams })));
  const connection = cleanUp.adopt(new SpdyConnection(socket, head), () => socket.destroy());

  const verdict = Promise.withResolvers<Status>();
  const chunks: Buffer[] = [];
  const readVerdict = (): Status => {
    if (chunks.length === 0) throw new Error('the connection to the runtime was lost');
    return JSON.parse(Buffer.concat(chunks).toString());
  };
  connection.open(
    { streamtype: 'error' },
    { onData: (data) => chunks.push(data), onEnd: () => verdict.resolve(Promise.try(readVerdict)) },
  );
  const stdin = connection.open({ streamtype: 'stdin' }, { onData() {}, onEnd() {} });
  const copies = outputs.map((name) => {
    const output = client.output(name).on('drain', () => connection.resume());
    const onData = (data: Buffer): void => {
      if (!output.write(data)) connection.pause();
    };
    connection.open({ streamtype: name }, { onData, onEnd: () => output.end() });
    return output;
  });

  const feed = async (): Promise<void> => {
    for await (const chunk of client.stdin) if (!stdin.write(chunk)) await connection.drained();
    stdin.end();
  };
  // It fails only when the session has ended.
  const fed = feed().catch(() => {});

  // containerd reports the container's exit only after its outputs have ended. Without outputs, it would leave the session open.
  const over = cleanUp.adopt(new AbortController(), (controller) => controller.abort());
  const exited = containerd.call(Tasks.wait, { containerId, execId: '' }, 0, over.signal);
  exited
    .finally(() => holds.dispose())
    .then(() => outputs.length === 0 && verdict.resolve(successStatus), verdict.reject);

  // A client that has left no longer waits for a verdict, but its input is still passed on.
  const left = Promise.all([client.gone, fed]).then(async () => {
    await new Promise((resolve) => socket.end(resolve));
    return successStatus;
  });
  const status = await Promise.race([verdict.promise, left]);
  await Promise.race([Promise.all(copies.map((copy) => new Promise((resolve) => copy.end(resolve)))), client.gone]);
  return status;
}

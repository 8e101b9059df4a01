import type { WebSocket } from 'ws';
import type {
  ExecExit,
  ExecRequest,
  ExecResponse,
  ExecStart,
  PortForwardRequest,
  PortForwardResponse,
} from '../../proto/generated/balsa/control/v1/control.ts';
import { apiError } from '../apimachinery/api-error.ts';
import type { Status } from '../apimachinery/types/meta-v1.ts';
import { type ControlCall, firstRequest } from '../rpc/call-adapters.ts';
import type { RestCaller } from '../rpc/rest-caller.ts';

/** Channels of a WebSocket of `v4.channel.k8s.io`: the first byte of each message. 255 closes another, from v5 on. */
const channels = { stdin: 0, stdout: 1, stderr: 2, error: 3, resize: 4, close: 255 } as const;
const protocols = ['v5.channel.k8s.io', 'v4.channel.k8s.io'] as const;

const podPath = (namespace: string, pod: string, subresource: string): string =>
  `/api/v1/namespaces/${encodeURIComponent(namespace || 'default')}/pods/${encodeURIComponent(pod)}/${subresource}`;

/** Resolves when the socket has taken it: who reads from a client reads no faster than the container. */
const send = (socket: WebSocket, channel: number, data: Uint8Array): Promise<void> =>
  new Promise((resolve, reject) =>
    socket.send(Buffer.concat([Buffer.of(channel), data]), (error) => (error ? reject(error) : resolve())),
  );

/** Each message of a socket in turn, which is read no faster than they are taken. Throws when the connection breaks. */
async function* messagesOf(socket: WebSocket): AsyncGenerator<Buffer> {
  const waiting: Buffer[] = [];
  let ended = false;
  let failure: Error | undefined;
  let wake = (): void => {};
  socket.on('message', (data: Buffer) => {
    waiting.push(data);
    socket.pause();
    wake();
  });
  socket.on('error', (error) => {
    failure = error;
  });
  socket.on('close', () => {
    ended = true;
    wake();
  });
  for (;;) {
    const next = waiting.shift();
    if (next !== undefined) {
      yield next;
      continue;
    }
    if (failure !== undefined) throw apiError('ServiceUnavailable', `the connection broke: ${failure.message}`);
    if (ended) return;
    const woken = new Promise<void>((resolve) => {
      wake = resolve;
    });
    socket.resume();
    await woken;
  }
}

/** How a command ended, as the runtime says it on the error channel: a Status. */
function exitOf(text: string): ExecExit {
  const status = JSON.parse(text) as Status;
  if (status.status === 'Success') return { code: 0, message: '' };
  const code = status.details?.causes?.find(({ reason }) => reason === 'ExitCode')?.message;
  return code === undefined
    ? { code: 1, message: status.message ?? 'the command failed' }
    : { code: Number(code), message: '' };
}

async function passInput(socket: WebSocket, rest: AsyncIterator<ExecRequest>): Promise<void> {
  for (let next = await rest.next(); next.done !== true; next = await rest.next()) {
    const { request } = next.value;
    if (request?.$case === 'stdin') await send(socket, channels.stdin, request.value);
    if (request?.$case === 'size') {
      const text = JSON.stringify({ Width: request.value.width, Height: request.value.height });
      await send(socket, channels.resize, Buffer.from(text));
    }
    // Protocols before v5 cannot signal the end of stdin.
    if (request?.$case === 'stdinEnd' && socket.protocol === protocols[0])
      await send(socket, channels.close, Buffer.of(channels.stdin));
  }
}

function execQuery({ container, command, stdin, tty }: ExecStart): URLSearchParams {
  const query = new URLSearchParams({ stdout: 'true', stdin: String(stdin), stderr: String(!tty), tty: String(tty) });
  if (container !== '') query.set('container', container);
  for (const part of command) query.append('command', part);
  return query;
}

export async function exec(caller: RestCaller, call: ControlCall<ExecRequest, ExecResponse>): Promise<void> {
  const first = await firstRequest(call);
  if (first.request?.$case !== 'start') throw apiError('BadRequest', 'the first request is `start`');
  const start = first.request.value;
  const { namespace, pod, command } = start;
  const path = podPath(namespace, pod, command.length === 0 ? 'attach' : 'exec');
  const socket = await caller.webSocket(path, execQuery(start), protocols);
  call.signal.addEventListener('abort', () => socket.terminate());
  // An input error closes the socket, and the code below reports that.
  passInput(socket, call.requests).catch(() => socket.terminate());
  let exit: ExecExit = { code: 1, message: 'the connection to the container ended before the command did' };
  for await (const message of messagesOf(socket)) {
    const data = message.subarray(1);
    if (message[0] === channels.stdout && data.length > 0)
      await call.send({ response: { $case: 'stdout', value: data } });
    if (message[0] === channels.stderr && data.length > 0)
      await call.send({ response: { $case: 'stderr', value: data } });
    if (message[0] === channels.error && data.length > 0) exit = exitOf(data.toString('utf8'));
  }
  await call.send({ response: { $case: 'exit', value: exit } });
}

export async function portForward(
  caller: RestCaller,
  call: ControlCall<PortForwardRequest, PortForwardResponse>,
): Promise<void> {
  const first = await firstRequest(call);
  if (first.request?.$case !== 'start') throw apiError('BadRequest', 'the first request is `start`');
  const start = first.request.value;
  const { namespace, pod, port } = start;
  const query = new URLSearchParams({ ports: String(port) });
  const socket = await caller.webSocket(podPath(namespace, pod, 'portforward'), query, [protocols[1]]);
  call.signal.addEventListener('abort', () => socket.terminate());
  const passData = async (): Promise<void> => {
    for await (const { request } of call.requests) if (request?.$case === 'data') await send(socket, 0, request.value);
    socket.close();
  };
  passData().catch(() => socket.terminate());
  // Each port has a data channel and an error channel. The first message on each is the port's number.
  const begun = new Set<number>();
  for await (const message of messagesOf(socket)) {
    const channel = message[0] ?? 0;
    const data = message.subarray(1);
    if (!begun.has(channel)) begun.add(channel);
    else if (channel === 0) await call.send({ data });
    else if (data.length > 0) throw apiError('ServiceUnavailable', data.toString('utf8').trim());
  }
}

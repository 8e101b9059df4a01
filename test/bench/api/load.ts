import { once } from 'node:events';
import { connect, type TLSSocket } from 'node:tls';
import { Http2Connection } from '../../../daemon/transport/http2/connection.ts';
import { encodeHeaders } from '../../../daemon/transport/http2/hpack.ts';
import { ignoring } from '../../../daemon/transport/http2/stream.ts';
import { sized } from '../common/size.ts';

/**
 * The load generator of the API bench, in a process of its own: it takes a task from its parent, keeps so many requests
 * under way for so long, and answers with the count and the latencies. HTTP/1.1 is spoken on bare TLS sockets and HTTP/2 without Node's streams, so that
 * the generator costs as little as may be of the machine that both share.
 */
export interface LoadTask {
  readonly host: string;
  readonly port: number;
  readonly ca: string;
  readonly cert: string;
  readonly key: string;
  readonly protocol: 'http/1.1' | 'h2';
  readonly clients: number;
  readonly seconds: number;
  readonly method: string;
  /** `{n}` becomes a running number, `{w}` (in the body) the one that stands in the path. */
  readonly path: string;
  readonly body?: string;
  readonly contentType?: string;
  readonly accept?: string;
  /** Where the running number in the path begins again. */
  readonly wrap?: number;
  /** The first running number (default 0): what one run has made is there for the next. */
  readonly from?: number;
  /** Requests that all clients together begin in a second, evenly spread; absent: each begins its next when it has its answer. */
  readonly perSecond?: number;

  /** Watchers: count frames until this many have come, rather than make requests. */
  readonly frames?: number;
}

export interface LoadResult {
  readonly count: number;
  /** The running number that the next run may begin with. */
  readonly next: number;
  readonly seconds: number;
  readonly p50: number;
  readonly p99: number;
  readonly errors: number;
}

/**
 * Milliseconds of load before anything counts. A server runs for months, but its code is compiled in its first thousands of requests of
 * a kind: for some seconds it then manages two thirds of what it does later.
 */
const warmUp = sized(5000, 0);
/** The same before a load of a set rate: the server knows these requests by then, only this process is new. */
const pacedWarmUp = sized(1000, 0);

let next = 0;
/** Answers count from this time on. */
let counted = performance.now();
const latencies: number[] = [];
let errors = 0;

function answered(due: number): void {
  const now = performance.now();
  if (now >= counted) latencies.push(now - due);
}

function dial(task: LoadTask, alpn: string): TLSSocket {
  const { host, port, ca, cert, key } = task;
  const socket = connect({ host, port, ca, cert, key, ALPNProtocols: [alpn], ecdhCurve: 'X25519' });
  socket.setNoDelay(true);
  return socket;
}

/** Calls `send` when the next request of one client is due, and says when that was: a client that is late has waited since then. */
function pace({ clients, perSecond }: LoadTask): (send: (due: number) => void) => void {
  if (perSecond === undefined) return (send) => send(performance.now());
  const interval = (1000 * clients) / perSecond;
  let next = performance.now() + Math.random() * interval;
  return (send) => {
    // What was late before answers count, counts for none after it.
    if (next < counted && performance.now() >= counted) next = counted + Math.random() * interval;
    const due = next;
    next += interval;
    const wait = due - performance.now();
    if (wait > 0) setTimeout(() => send(due), wait);
    else send(due);
  };
}

function requestBytes(task: LoadTask): Buffer {
  const number = String(next++);
  const wrapped = String(next % (task.wrap ?? Number.MAX_SAFE_INTEGER));
  const path = task.path.replaceAll('{n}', wrapped);
  const body = task.body?.replaceAll('{n}', number).replaceAll('{w}', wrapped) ?? '';
  const type =
    task.body === undefined
      ? ''
      : `Content-Type: ${task.contentType ?? 'application/json'}\r\nContent-Length: ${Buffer.byteLength(body)}\r\n`;
  return Buffer.from(
    `${task.method} ${path} HTTP/1.1\r\nHost: bench\r\nAccept: ${task.accept ?? 'application/json'}\r\n${type}\r\n${body}`,
  );
}

/** How a response in chunks ends. */
const lastChunk = '\r\n0\r\n\r\n';

async function runHttp1(task: LoadTask, begin: () => number): Promise<void> {
  const sockets = Array.from({ length: task.clients }, () => dial(task, 'http/1.1'));
  await Promise.all(sockets.map((socket) => once(socket, 'secureConnect')));
  const until = begin();
  await Promise.all(sockets.map((socket) => loopHttp1(socket, task, until)));
}

/** One connection that sends a request as soon as the last is answered. */
function loopHttp1(socket: TLSSocket, task: LoadTask, until: number): Promise<void> {
  return new Promise((resolve, reject) => {
    const whenDue = pace(task);
    let started = 0;
    let missing = 0;
    let head: Buffer | undefined;
    /** Of a response in chunks: its last bytes, which say when it is over. */
    let tail: string | undefined;
    const send = (due: number): void => {
      if (performance.now() >= until) {
        socket.destroy();
        resolve();
        return;
      }
      started = due;
      socket.write(requestBytes(task));
    };
    socket.on('error', reject);
    socket.on('data', (chunk: Buffer) => {
      let data = chunk;
      if (tail !== undefined) {
        tail = (tail + data.toString('latin1', Math.max(0, data.length - lastChunk.length))).slice(-lastChunk.length);
      } else if (missing > 0) {
        missing -= data.length;
      } else {
        if (head !== undefined) data = Buffer.concat([head, data]);
        const end = data.indexOf('\r\n\r\n');
        if (end === -1) {
          head = data;
          return;
        }
        head = undefined;
        const text = data.toString('latin1', 0, end);
        if (!text.startsWith('HTTP/1.1 2')) errors++;
        const length = /content-length: (\d+)/i.exec(text)?.[1];
        if (/transfer-encoding: chunked/i.test(text)) tail = data.toString('latin1', end + 4).slice(-lastChunk.length);
        else missing = Number(length ?? 0) - (data.length - end - 4);
      }
      if (tail === undefined ? missing <= 0 : tail === lastChunk) {
        missing = 0;
        tail = undefined;
        answered(started);
        whenDue(send);
      }
    });
    whenDue(send);
  });
}

const streamsPerSession = 8;

async function runHttp2(task: LoadTask, begin: () => number): Promise<void> {
  const { clients } = task;
  const sockets = Array.from({ length: Math.ceil(clients / streamsPerSession) }, () => dial(task, 'h2'));
  await Promise.all(sockets.map((socket) => once(socket, 'secureConnect')));
  const sessions = sockets.map(
    (socket) =>
      new Http2Connection(socket, {
        side: 'client',
        streamWindow: 1 << 22,
        connectionWindow: 1 << 24,
        maxStreams: 0,
        onClose(error) {
          if (error !== undefined) errors++;
        },
      }),
  );
  const until = begin();
  const sessionOf = (client: number) => sessions[Math.floor(client / streamsPerSession)]!;
  await Promise.all(Array.from({ length: clients }, (_, client) => loopHttp2(sessionOf(client), task, until)));
  for (const session of sessions) session.close();
}

function loopHttp2(session: Http2Connection, task: LoadTask, until: number): Promise<void> {
  const sameHeaders = encodeHeaders({
    ':method': task.method,
    ':scheme': 'https',
    ':authority': 'bench',
    accept: task.accept ?? 'application/json',
    ...(task.body === undefined ? {} : { 'content-type': task.contentType ?? 'application/json' }),
  });
  return new Promise((resolve) => {
    const whenDue = pace(task);
    const send = (started: number): void => {
      if (performance.now() >= until) {
        resolve();
        return;
      }
      const number = String(next++);
      const wrapped = String(next % (task.wrap ?? Number.MAX_SAFE_INTEGER));
      const body = Buffer.from(task.body?.replaceAll('{n}', number).replaceAll('{w}', wrapped) ?? '');
      const headers = [
        encodeHeaders({ ':path': task.path.replaceAll('{n}', wrapped) }),
        sameHeaders,
        encodeHeaders({ 'content-length': String(body.length) }),
      ];
      const stream = session.request(Buffer.concat(headers), {
        ...ignoring,
        onHeaders(answer) {
          if (Number(answer[':status']) >= 300) errors++;
        },
        onClose(error) {
          if (error !== undefined) errors++;
          answered(started);
          whenDue(send);
        },
      });
      if (body.length > 0) stream.write(body);
      stream.end();
    };
    whenDue(send);
  });
}

/** Opens watches and counts what comes. */
function runWatchers(task: LoadTask): Promise<void> {
  return new Promise((resolve, reject) => {
    let frames = 0;
    let open = 0;
    for (let i = 0; i < task.clients; i++) {
      const socket = dial(task, 'http/1.1');
      socket.on('error', reject);
      socket.on('secureConnect', () => socket.write(requestBytes(task)));
      let headed = false;
      let lastByte = '';
      socket.on('data', (chunk: Buffer) => {
        if (!headed) {
          headed = true;
          if (++open === task.clients) process.send?.({ ready: true });
        }
        // Each frame ends with a newline of its own before the chunk's end.
        for (let at = chunk.indexOf('}\n'); at !== -1; at = chunk.indexOf('}\n', at + 2)) frames++;
        if (lastByte + chunk.toString('latin1', 0, 1) === '}\n') frames++;
        lastByte = chunk.toString('latin1', chunk.length - 1);
        if (frames >= task.frames!) {
          frames = Number.NEGATIVE_INFINITY;
          resolve();
        }
      });
    }
  });
}

process.on('message', (task: LoadTask) => {
  void (async () => {
    next = task.from ?? 0;
    latencies.length = 0;
    errors = 0;
    const begin = (): number => {
      const before = task.perSecond === undefined ? warmUp : pacedWarmUp;
      counted = performance.now() + before;
      setTimeout(() => process.send?.({ ready: true }), before);
      return counted + task.seconds * 1000;
    };
    if (task.frames !== undefined) await runWatchers(task);
    else await (task.protocol === 'h2' ? runHttp2 : runHttp1)(task, begin);
    const seconds = (performance.now() - counted) / 1000;
    latencies.sort((a, b) => a - b);
    const at = (share: number) => latencies[Math.floor(latencies.length * share)] ?? 0;
    const result: LoadResult = { count: latencies.length, next, seconds, p50: at(0.5), p99: at(0.99), errors };
    process.send?.(result);
  })();
});

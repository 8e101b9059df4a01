import { createSocket } from 'node:dgram';
import { connect, isIPv6 } from 'node:net';

export interface Probe {
  /** An address of this host. */
  readonly from: string;
  readonly to: string;
  /** The size of a UDP packet, with all headers. Absent: a TCP handshake. */
  readonly bytes?: number;
}

/** Resolves with whether the far host has answered. */
export type SendProbe = (probe: Probe) => Promise<boolean>;

/** The discard port. The far kernel's refusal is the answer, so a probe needs no listener and no running daemon there. */
export const probePort = 9;
const attemptTimeoutMs = 700;
/** Also covers a stall of this process, and the packet that path MTU discovery costs. */
const attempts = 3;

/** Sends, and returns what closes the socket. `done` gets no error if a program has answered. */
function open({ from, to, bytes }: Probe, done: (error?: NodeJS.ErrnoException) => void): () => void {
  if (bytes === undefined) {
    const socket = connect({ host: to, port: probePort, localAddress: from }, done).on('error', done);
    return () => socket.destroy();
  }
  const headerBytes = isIPv6(to) ? 48 : 28;
  const socket = createSocket(isIPv6(to) ? 'udp6' : 'udp4').on('error', done);
  socket.on('connect', () => socket.send(Buffer.alloc(bytes - headerBytes)));
  socket.bind(0, from, () => socket.connect(probePort, to));
  return () => socket.close();
}

async function attempt(probe: Probe, signal: AbortSignal): Promise<boolean> {
  let settle: (isAnswered: boolean) => void;
  const answer = new Promise<boolean>((resolve) => {
    settle = resolve;
  });
  const giveUp = (): void => settle(false);
  const close = open(probe, (error) => {
    if (error === undefined || error.code === 'ECONNREFUSED') settle(true);
  });
  const timer = setTimeout(giveUp, attemptTimeoutMs);
  signal.addEventListener('abort', giveUp);
  return answer.finally(() => {
    clearTimeout(timer);
    signal.removeEventListener('abort', giveUp);
    close();
  });
}

export async function sendProbe(probe: Probe, signal: AbortSignal): Promise<boolean> {
  for (let left = attempts; left > 0 && !signal.aborted; left--) if (await attempt(probe, signal)) return true;
  return false;
}

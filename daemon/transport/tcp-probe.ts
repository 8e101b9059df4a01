import { connect } from 'node:net';
import { pollUntil } from '../lib/retry.ts';

export interface TcpProbe {
  /** An address of this host. Absent: the kernel chooses. */
  readonly from?: string | undefined;
  readonly to: string;
  readonly port: number;
}

/** `unsent`: this host lacks a socket or the source address, which says nothing about the other host. */
export type ProbeOutcome = 'accepted' | 'refused' | 'unanswered' | 'unsent';

/** The discard port. Nothing listens there, so a probe wakes no program, and its refusal leaves no conntrack entry. */
export const probePort = 9;
/** The echo port, which is as closed as the discard port. Pods are probed there. */
export const secondProbePort = 7;

const outcomeOfError: Readonly<Record<string, ProbeOutcome>> = {
  ECONNREFUSED: 'refused',
  ECONNRESET: 'refused',
  EADDRNOTAVAIL: 'unsent',
  EADDRINUSE: 'unsent',
  EMFILE: 'unsent',
  ENFILE: 'unsent',
  ENOMEM: 'unsent',
};

export const isAnswer = (outcome: ProbeOutcome): boolean => outcome === 'accepted' || outcome === 'refused';

/** Tries one TCP handshake, until `signal` ends the wait. */
export function probeTcp({ from, to, port }: TcpProbe, signal: AbortSignal): Promise<ProbeOutcome> {
  if (signal.aborted) return Promise.resolve('unsent');

  return new Promise((resolve) => {
    const socket = connect({ host: to, port, ...(from !== undefined && { localAddress: from }) });
    const end = (outcome: ProbeOutcome): void => {
      signal.removeEventListener('abort', giveUp);
      socket.destroy();
      resolve(outcome);
    };
    // After a stall of this process, an answer that has arrived meanwhile is read first.
    const giveUp = (): void => void setImmediate(end, 'unanswered');
    signal.addEventListener('abort', giveUp);
    socket.on('connect', () => end('accepted'));
    socket.on('error', ({ code = '' }: NodeJS.ErrnoException) => end(outcomeOfError[code] ?? 'unanswered'));
  });
}

/** While this host's link is down, a handshake fails at once. So this tries again until `signal` ends the wait. */
export function probeTcpPatiently(probe: TcpProbe, signal: AbortSignal, send = probeTcp): Promise<ProbeOutcome> {
  return pollUntil<ProbeOutcome>(() => (signal.aborted ? 'unanswered' : send(probe, signal)), {
    intervalMs: 250,
    isDone: (outcome) => outcome !== 'unanswered' || signal.aborted,
  });
}

// How long clients and upstreams may be silent.
import { integer } from './encoding.ts';
import type { Action } from './routing.ts';

/** The longest timeout that HAProxy takes. */
const foreverMs = 2 ** 31 - 1;
const defaultTunnelMs = 3_600_000;
const defaultSilenceMs = 60_000;

export const defaultTimeouts: readonly string[] = [
  'timeout connect 2s',
  `timeout client ${defaultSilenceMs}ms`,
  `timeout server ${defaultSilenceMs}ms`,
  `timeout tunnel ${defaultTunnelMs}ms`,
  'timeout http-request 30s',
  'timeout http-keep-alive 60s',
  // Where a route has no timeout, nothing else ends the connection of a client that has vanished.
  'option clitcpka',
];

/** The `timeout` lines of an action's backend. */
export function timeoutRules({ connectTimeoutMs, responseTimeoutMs }: Action): string[] {
  const lines = connectTimeoutMs === undefined ? [] : [`timeout connect ${integer(connectTimeoutMs, 1)}ms`];
  if (responseTimeoutMs === undefined) return lines;
  const timeoutMs = integer(responseTimeoutMs) || foreverMs;
  return [...lines, `timeout server ${timeoutMs}ms`, `timeout tunnel ${Math.max(timeoutMs, defaultTunnelMs)}ms`];
}

/** Undefined if the default holds. A short timeout is meant for the upstream, and must not cut off a client on a poor link. */
export function longClientTimeoutMs({ clientTimeoutMs }: Action): number | undefined {
  const timeoutMs = clientTimeoutMs === undefined ? 0 : integer(clientTimeoutMs) || foreverMs;
  return timeoutMs > defaultSilenceMs ? timeoutMs : undefined;
}

/**
 * The rule that gives a request another client timeout, for a `defaults` section that the route's backend inherits.
 *
 * Until a request is complete, as in an upload or a gRPC stream, the client's timeout decides and not the upstream's.
 * HAProxy refuses this rule in a backend, and the frontend's rules run before the route is known. The rules of a
 * `defaults` section run once its backend is chosen, so only the requests of that route wait longer, and only after
 * their headers have arrived.
 */
export const clientTimeoutRules = (timeoutMs: number): string[] => [
  '.if version_atleast(2.9)',
  `http-request set-timeout client ${timeoutMs}ms`,
  '.endif',
];

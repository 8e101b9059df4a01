import type { Protocol } from './routing.ts';

const safe = '{ method GET HEAD OPTIONS }';
const ifReplayable = `if { fc_http_major 2 } !${safe}`;

/**
 * A backend's rules that keep a request which the upstream may have acted on from being sent again, unless its method is safe.
 *
 * When a reused connection breaks and retries are left, HAProxy tells an HTTP/2 client REFUSED_STREAM, and the client repeats the
 * request. So such a request gets a connection of its own, or no retries where connections are multiplexed. HAProxy 2.6 says
 * REFUSED_STREAM in either case.
 */
export function retryRules(protocol: Protocol): string[] {
  const againstReplay =
    protocol === 'h2' || protocol === 'h2c'
      ? ['.if version_atleast(3.1)', `http-request set-retries 0 ${ifReplayable}`]
      : [
          '.if version_atleast(3.0)',
          `http-request set-var(txn.pool) uuid ${ifReplayable}`,
          'http-request set-header connection close if { var(txn.pool) -m found }',
          'default-server pool-conn-name var(txn.pool)',
        ];
  return [`http-request disable-l7-retry unless ${safe}`, ...againstReplay, '.endif'];
}

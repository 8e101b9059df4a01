const safe = '{ method GET HEAD OPTIONS }';
const grpc = '{ req.hdr(content-type) -m str application/grpc application/grpc+proto }';

/**
 * A backend's rules that keep a request which the upstream may have acted on from being sent again, unless its method is safe.
 *
 * When a reused connection breaks, HAProxy tells an HTTP/2 client REFUSED_STREAM, and the client repeats the request. So such a request
 * gets a connection of its own. gRPC is exempt, as it would pay a handshake for every call. HAProxy 2.6 says REFUSED_STREAM on new
 * connections too.
 */
export const retryRules: readonly string[] = [
  `http-request disable-l7-retry unless ${safe}`,
  '.if version_atleast(3.0)',
  `http-request set-var(txn.pool) uuid if { fc_http_major 2 } !${safe} !${grpc}`,
  'http-request set-header connection close if { var(txn.pool) -m found }',
  'default-server pool-conn-name var(txn.pool)',
  '.endif',
];

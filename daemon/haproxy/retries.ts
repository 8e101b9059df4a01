const safe = '{ method GET HEAD OPTIONS }';
const grpc = '{ req.hdr(content-type) -m str application/grpc application/grpc+proto }';

/**
 * A backend's rules that keep a request which the upstream may have acted on from being sent again, unless its method is safe.
 *
 * When a reused connection breaks, HAProxy gives no answer, so that the client repeats the request: it closes an HTTP/1 connection,
 * and tells an HTTP/2 client REFUSED_STREAM. No option changes that, so a filter answers with 502 instead.
 *
 * A request also fails in this way if the upstream closes an idle connection just then. So where HAProxy allows it, an HTTP/2 client's
 * request gets a connection of its own. gRPC is exempt, as it would pay a handshake for every call.
 */
export const retryRules: readonly string[] = [
  `http-request disable-l7-retry unless ${safe}`,
  `http-request set-var(txn.needs_answer) int(1) unless ${safe}`,
  'http-after-response unset-var(txn.needs_answer)',
  'filter lua.always-answer',
  '.if version_atleast(3.0)',
  `http-request set-var(txn.pool) uuid if { fc_http_major 2 } !${safe} !${grpc}`,
  'http-request set-header connection close if { var(txn.pool) -m found }',
  'default-server pool-conn-name var(txn.pool)',
  '.endif',
];

/**
 * An ExternalName Service may resolve to this HAProxy itself, directly or through a load balancer. Without these rules,
 * one request would loop until it holds all of HAProxy's connections.
 */

/** This header has one value for each external name that the request was sent to. Routes cannot change it. */
export const hopsHeader = 'x-balsa-hops';

/** A few hops are allowed, because a route may deliberately forward to another route of this proxy, with a different Host header. */
const maxHops = 4;

/**
 * Returns the rules against loops for the backend of an ExternalName Service. `refuse` is the HAProxy
 * action that rejects a looping request.
 */
export const requestLoopRules = (refuse: string): string[] => [
  `${refuse} if { req.hdr_cnt(${hopsHeader}) ge ${maxHops} }`,
  `http-request add-header ${hopsHeader} 1`,
];

/**
 * A TCP stream has no header in which to count hops. Instead, connections from this node's own addresses, as in a loop,
 * are rejected once the backend has more than 500 connections.
 */
export const streamLoopRules: readonly string[] = ['tcp-request content reject if { src_is_local } { be_conn gt 500 }'];

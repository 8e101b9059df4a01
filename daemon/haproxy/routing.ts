/** The routing model for HAProxy. Ingresses and Gateway API objects are both translated to this. */

import type { KubernetesObject } from '../apimachinery/resource.ts';
import { timeOf } from '../apimachinery/time.ts';
import type { ObjectReference } from '../apimachinery/types/core-v1.ts';
import type { SafeRegex } from './regex.ts';
import type { Script } from './script.ts';

export interface Routing {
  readonly listeners: readonly Listener[];
  /** Among routes whose host and path rank the same, those with conditions come first, and then the earlier one. */
  readonly routes: readonly Route[];
  /** A request that no route of its host matches tries the routes of less specific hosts, but not beyond one of these. */
  readonly boundaries: readonly Boundary[];
  /** The first owner that asks for a name gets it. */
  readonly certificates: readonly Certificate[];
  readonly problems: readonly Problem[];
}

export const noRouting: Routing = { listeners: [], routes: [], boundaries: [], certificates: [], problems: [] };

/** The object that asked for something, with its `apiVersion` and `kind`. It gets the events. */
export type Owner = KubernetesObject;

export const ownerKey = ({ kind, metadata }: Owner): string => `${kind}/${metadata?.namespace}/${metadata?.name}`;

/** Orders objects from the oldest, and those of one second by name. */
export function byAge({ metadata: a }: KubernetesObject, { metadata: b }: KubernetesObject): number {
  const compare = (x = '', y = ''): number => (x < y ? -1 : x > y ? 1 : 0);
  return (
    compare(a?.creationTimestamp ?? '', b?.creationTimestamp ?? '') ||
    compare(a?.namespace, b?.namespace) ||
    compare(a?.name, b?.name)
  );
}

export const createdAt = ({ metadata }: Owner): number => timeOf(metadata?.creationTimestamp);

/** The fields that decide a route's right to a host. */
export type Tenant = Pick<Route, 'owner' | 'admittedBy' | 'arrivedAt' | 'isLastResort' | 'isTraefikClass'>;

const hasHostSince = ({ owner, arrivedAt = 0 }: Tenant): number => Math.max(createdAt(owner), arrivedAt);

/** Orders the routes of one host by their right to it. */
export const bySeniority = (a: Tenant, b: Tenant): number =>
  Number(a.isLastResort === true) - Number(b.isLastResort === true) ||
  hasHostSince(a) - hasHostSince(b) ||
  byAge(a.owner, b.owner);

/** The pause between syncs that translate this many routes. Without it, a stream of changes would keep the API's thread busy. */
export const roundPauseMs = (routes: number): number => Math.min(5000, 50 + routes / 2);

/** Becomes a Warning event. */
export interface Problem {
  readonly owner: Owner;
  readonly reason: string;
  readonly message: string;
  /** The event's related object. */
  readonly rival?: ObjectReference;
  /** Set if the message says that this certificate is not used for this host. */
  readonly unused?: Socket & Pick<Certificate, 'pem'> & { readonly host: string };
}

/** Thrown for a value that cannot be served. The message is for the object's owner. */
export class InvalidValue extends Error {}

export interface Socket {
  readonly port: number;
  /** Absent: all addresses of the node, but for those that have a socket of their own on this port. */
  readonly address?: string | undefined;
}

export interface Listener extends Socket {
  readonly owner: Owner;
  readonly tls: boolean;
  /** True if the listener serves no HTTP, only routes with `stream`. */
  readonly streams?: boolean;
  /** For the requests that no route matches. */
  readonly httpsRedirect?: Action['httpsRedirect'];
  /** Requests for these hosts must come on a connection for one of them. */
  readonly host?: string;
}

export const anyHost = '*';

export interface Site extends Socket {
  /** From the most specific: `a.example`; `+.example` for one more label; `*.example` for any number of them; `*`. */
  readonly host: string;
}

export interface Boundary extends Site {
  /** The Ingress, or the listener's Gateway or ListenerSet. */
  readonly owner?: Owner;
}

export const isHostName = (text: string): boolean =>
  text.length <= 253 && /^(\*\.)?[a-z0-9][a-z0-9-]*(\.[a-z0-9][a-z0-9-]*)*$/.test(text);

export interface Route extends Site {
  readonly owner: Owner;
  /** The namespace of the Gateway that it is attached to. */
  readonly admittedBy?: string | undefined;
  /** When its namespace first named the host: see `Arrivals`. */
  readonly arrivedAt?: number | undefined;
  /** The namespaces that its own shares the host with. */
  readonly sharedWith?: readonly string[] | undefined;
  /** The requests that no route of its host matches go on to the `+.` host. */
  readonly isBelowWildcard?: boolean;
  /** Other namespaces' more specific hosts, whose unmatched requests it does not get. */
  readonly exceptHosts?: readonly string[] | undefined;
  /** True if the route's owner has not named the host, so it yields to all other routes. */
  readonly isLastResort?: boolean;
  /** As in Traefik, such routes share a host with each other, unless the older one has `sharedWith`. */
  readonly isTraefikClass?: boolean;
  /**
   * True if the route only answers 404 for a route that is served on another port, and holds that route's path against
   * other namespaces.
   */
  readonly isPlaceholder?: boolean;
  readonly path: PathMatch;
  /** One of these must match too. */
  readonly within?: readonly PathMatch[];
  /** Other namespaces' paths, which it does not match. */
  readonly except?: readonly PathMatch[] | undefined;
  /** All must hold. */
  readonly conditions: readonly Condition[];
  readonly action: Action;
  /**
   * The route takes whole connections, on a TLS socket by their server name, before any HTTP route of its host. Only `action.to` and
   * conditions of type `chance` count. A status closes the connection.
   */
  readonly stream?: 'passthrough' | 'terminate';
}

/** Where an ACME server fetches HTTP-01 challenges, over HTTP and without credentials. */
export const challengePath = /^\/\.well-known\/acme-challenge(\/[\w-]*)?$/;

export const maxPathLength = 2000;

/**
 * Paths are compared percent-decoded and without repeated slashes. A prefix matches whole segments. An exact path wins, and then the
 * longest: a regular expression counts as a prefix of `length` characters.
 */
export type PathMatch =
  /** `partial`: a prefix that may end within a segment. */
  | { readonly type: 'exact' | 'prefix'; readonly value: string; readonly partial?: boolean }
  /** `pattern`: the text that `regex` was written from. */
  | { readonly type: 'regex'; readonly pattern: string; readonly regex: SafeRegex; readonly length: number };

export type Condition =
  | { readonly type: 'method'; readonly value: string }
  | { readonly type: 'header' | 'query' | 'cookie'; readonly name: string; readonly value: string | SafeRegex }
  /** Holds for `weight` of `total` requests. */
  | { readonly type: 'chance'; readonly weight: number; readonly total: number };

/** Text with parts of the request in it. */
export type Template = readonly TemplatePart[];

export type TemplatePart =
  | string
  | { readonly variable: Variable }
  /** The text that a group of `regex` captures of the path, or of a local variable. */
  | { readonly group: number; readonly regex: SafeRegex; readonly of?: string }
  | { readonly field: 'header' | 'cookie' | 'query'; readonly name: string }
  /** A variable that a step of a script has set. */
  | { readonly local: string }
  /** The path without its first segments. */
  | { readonly afterSegments: number; readonly orSlash: boolean };

export type Variable =
  | 'scheme'
  | 'method'
  | 'client'
  | 'host'
  | 'hostAndPort'
  | 'path'
  | 'pathAndQuery'
  | 'escapedPathAndQuery'
  | 'query'
  | 'port'
  | 'requestId'
  | 'user'
  | ':hostPort'
  | '?'
  | '?query'
  | '&query';

export interface HeaderChange {
  readonly operation: 'set' | 'add' | 'remove';
  readonly name: string;
  readonly value: string;
}

/** The handling of a request. The fields apply in their order. */
export interface Action extends Guards {
  readonly httpsRedirect?: {
    readonly port: number;
    /** Any client's `X-Forwarded-Proto: https` skips the redirect, and not only a trusted proxy's. */
    readonly believesAnyProxy?: boolean;
  };
  readonly rateLimit?: RateLimit;
  readonly cors?: Cors;
  readonly maxBodyBytes?: number;
  readonly script?: Script;
  /** Room for headers, if more than the default. The largest holds for all routes. */
  readonly maxHeaderBytes?: number;
  readonly redirect?: { readonly status: number; readonly location: Template };
  /** `from`: the path must match as the client spelled it. */
  readonly rewrite?: { readonly from?: SafeRegex; readonly pathAndQuery: Template };
  readonly requestHeaders?: readonly HeaderChange[];
  readonly responseHeaders?: readonly HeaderChange[];
  readonly affinity?: Affinity;
  readonly connectTimeoutMs?: number;
  /** How long the upstream may be silent. 0: for ever. */
  readonly responseTimeoutMs?: number;
  /** How long the client may be silent in the middle of its request, if that is longer than the default. 0: for ever. */
  readonly clientTimeoutMs?: number;
  /** An upstream, or the status to answer with. */
  readonly to: Upstream | number;
}

export interface ClientAuth {
  /** PEM. */
  readonly ca: string;
  readonly crl?: string;
  /**
   * Without a valid certificate, `handshake` fails the handshake, and `required` answers 400. `optional` also lets in a client that has
   * none, and `unverified` any client.
   */
  readonly mode: 'handshake' | 'required' | 'optional' | 'unverified';
  /** 403 unless the subject, as in RFC 2253, matches. */
  readonly subject?: SafeRegex;
  /** A URL to redirect to, instead of 400. */
  readonly errorPage?: string;
  /** Whether the upstream gets `ssl-client-cert`. */
  readonly passCertificate?: boolean;
}

export interface Guards {
  /** A host has the CA of its oldest route with one. Its routes with another answer 421. */
  readonly clientAuth?: ClientAuth;
  /** CIDRs. */
  readonly allow?: readonly string[];
  readonly deny?: readonly string[];
  readonly basicAuth?: BasicAuth;
  readonly externalAuth?: ExternalAuth;
}

export interface BasicAuth {
  readonly realm: string;
  /** Names and hashes: `{SHA}`, `$apr1$`, or a format of crypt(3). */
  readonly users: readonly (readonly [string, string])[];
}

export interface ExternalAuth {
  readonly upstream: Upstream;
  readonly method: string;
  readonly hostHeader: string;
  readonly pathAndQuery: Template;
  /** Copied from its response to the request. */
  readonly headers: readonly string[];
  /** Copied from its response to the locals that `authHeaderLocal` names. */
  readonly kept?: readonly string[];
  /** Set in the request to it. An empty value removes the header. */
  readonly requestHeaders?: readonly { readonly name: string; readonly value: Template }[];
  /** Where a 401 redirects to. */
  readonly signIn?: Template;
}

export const authHeaderLocal = (header: string): string => `auth ${header}`;

/** A rate limit for each client address. */
export interface RateLimit {
  /** Routes with the same scope count together. */
  readonly scope: string;
  /** The time windows with their request limits. There are at most two. */
  readonly windows: readonly { readonly requests: number; readonly seconds: number }[];
  readonly concurrent?: number;
  readonly exempt: readonly string[];
}

export interface Cors {
  /** Added to the answer to a preflight. With these, any other OPTIONS request goes to the upstream. */
  readonly preflight?: readonly { readonly name: string; readonly value: Template }[];
  /** The allowed origins. If absent, any origin is allowed. */
  readonly origins?: SafeRegex;
  readonly headers: readonly HeaderChange[];
}

export interface Affinity {
  readonly cookie: string;
  /** Such as `Max-Age=60`. */
  readonly attributes: readonly string[];
}

export type Protocol = 'http' | 'h2c' | 'https' | 'h2';

export interface Endpoint {
  readonly address: string;
  readonly port: number;
}

export interface UpstreamTls {
  /** PEM. Without this and `trustsHostCas`, the upstream is not verified. */
  readonly ca?: string;
  /** The CAs of the node's host are trusted, besides `ca`. */
  readonly trustsHostCas?: boolean;
  /** Sent as SNI. A certificate that is verified must be for it. */
  readonly serverName?: string;
  /** The name that the certificate must be for, if no SNI is sent. */
  readonly verifyName?: string;
  /** The client's certificates, then its key. */
  readonly clientPem?: string;
}

export interface Upstream {
  /** For the protocols `https` and `h2`. */
  readonly tls?: UpstreamTls;
  /** Names it in logs and metrics. Upstreams with the same id have the same endpoints. */
  readonly id: string;
  readonly protocol: Protocol;
  readonly endpoints: readonly Endpoint[];
  /** Where `endpoints` came from, so that they can be read again without computing the routes. */
  readonly service?: { readonly key: string; readonly portName: string };
  /** The endpoints are the addresses of this name, which each node resolves. */
  readonly external?: { readonly name: string; readonly port: number };
}

export interface Certificate extends Socket, Pick<Route, 'isTraefikClass'> {
  readonly owner: Owner;
  /** Certificates, then the key. Absent: the node's self-signed certificate. */
  readonly pem?: string;
  /** Server names; `*` for clients that ask for no known name. */
  readonly names: readonly string[];
  /** For each name, as `arrivedAt` of a route. */
  readonly arrivals?: Readonly<Record<string, number | undefined>>;
}

// An Event of audit.k8s.io/v1, and its parts.

import { isIP } from 'node:net';
import type { CallHead } from '../../apimachinery/balsa/call-filters.ts';
import { stringifyExact } from '../../apimachinery/exact-json.ts';
import type { Identity } from '../../apimachinery/identity.ts';
import type { KubernetesObject } from '../../apimachinery/resource.ts';
import { formatMicroTime } from '../../apimachinery/time.ts';
import type { Status } from '../../apimachinery/types/meta-v1.ts';
import { clientAddressOf } from '../../transport/client-address.ts';
import { type RequestInfo, selectedResource } from '../filters/request-info.ts';
import type { AuditDecision, AuditStage } from './policy.ts';

/** The outcome of a request, as far as it is known at an audit stage. */
export interface Outcome {
  readonly code: number;
  readonly status?: Status | undefined;
  readonly requestObject?: unknown;
  readonly responseObject?: unknown;
  readonly annotations?: Readonly<Record<string, string>>;
}

/** `about`: the fields that say who asks for what. The level decides which objects are shown. */
export function eventLine(decision: AuditDecision, stage: AuditStage, about: object, outcome: Outcome): string {
  const { level } = decision;
  const { code, annotations = {} } = outcome;
  const { status, message, reason, details } = outcome.status ?? {};
  const event = {
    kind: 'Event',
    apiVersion: 'audit.k8s.io/v1',
    level,
    stage,
    ...about,
    ...(stage !== 'RequestReceived' && {
      responseStatus: { metadata: {}, status, message, reason, details, code },
      requestObject: level === 'Metadata' ? undefined : shown(outcome.requestObject, decision),
      responseObject: level === 'RequestResponse' ? shown(outcome.responseObject, decision) : undefined,
    }),
    stageTimestamp: formatMicroTime(new Date()),
    ...(Object.keys(annotations).length === 0 ? {} : { annotations }),
  };
  return `${stringifyExact(event)}\n`;
}

/** An object or a list as the record shows it; the one that is given stays as it is. */
function shown(value: unknown, decision: AuditDecision): object | undefined {
  if (typeof value !== 'object' || value === null) return undefined;
  if (!decision.omitManagedFields) return value;
  const { metadata, items } = value as KubernetesObject & { items?: unknown };
  if (Array.isArray(items)) return { ...value, items: items.map((item) => shown(item, decision)) };
  return metadata?.managedFields === undefined
    ? value
    : { ...value, metadata: { ...metadata, managedFields: undefined } };
}

/** `objectRef`. What is created has its name in the body. */
export function referenceOf(info: RequestInfo, body: unknown): object | undefined {
  const target = selectedResource(info);
  if (target === undefined) return undefined;
  const isObject = info.verb === 'create' || info.verb === 'update';
  const sent = (isObject && (body as KubernetesObject | undefined)?.metadata) || {};
  const reference = {
    resource: target.resource,
    namespace: target.namespace || sent.namespace,
    name: target.name || sent.name,
    uid: sent.uid,
    apiGroup: target.group,
    apiVersion: target.version,
    resourceVersion: sent.resourceVersion,
    subresource: target.subresource.split('/')[0],
  };
  return Object.fromEntries(Object.entries(reference).filter(([, value]) => typeof value === 'string' && value));
}

export function userOf({ name, uid, groups, extra }: Identity): object {
  return { username: name, ...(uid ? { uid } : {}), groups, ...(extra === undefined ? {} : { extra }) };
}

const longestUserAgent = 1024;
/** An IPv6 address can have a zone of any length. */
const longestAddress = 64;
const maxForwardedHops = 32;

/** `sourceIPs` and `userAgent`. Only the last address is known to be true: the others are what headers say. */
export function originOf({ headers, socket }: CallHead): object {
  const addresses = (header: unknown) =>
    String(header ?? '')
      .split(',')
      .slice(-maxForwardedHops)
      .map((address) => address.trim())
      .filter((address) => address.length <= longestAddress && isIP(address) !== 0);
  const sourceIPs = addresses(headers['x-forwarded-for']);
  sourceIPs.push(...addresses(headers['x-real-ip']).filter((address) => !sourceIPs.includes(address)));
  const peer = clientAddressOf(socket);
  if (peer !== undefined && sourceIPs.at(-1) !== peer) sourceIPs.push(peer);
  const agent = String(headers['user-agent'] ?? '');
  const userAgent = agent.length > longestUserAgent ? `${agent.slice(0, longestUserAgent)}...TRUNCATED` : agent;
  return { sourceIPs, userAgent: userAgent || undefined };
}

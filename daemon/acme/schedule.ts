/** When a certificate may be ordered. */

import type { EventCause } from '../apimachinery/balsa/event-cause.ts';
import { backoffMs } from '../lib/backoff.ts';
import type { OrderRecord } from './order-record.ts';
import type { IssuedCertificate } from './tls-secret.ts';

const hourMs = 3_600_000;
/** Longer than every wait here. */
export const recordLifetimeMs = 8 * 24 * hourMs;

/** Let's Encrypt allows five failed validations of a host in an hour, and five equal certificates in a week. */
const refusalBackoff = { initialMs: 120_000, maxMs: 6 * hourMs };
const outageBackoff = { initialMs: 15_000, maxMs: hourMs / 4 };
const reissueBackoff = { initialMs: 12 * hourMs, maxMs: 48 * hourMs };
const freeIssues = 3;

export interface Wait {
  readonly cause?: EventCause | undefined;
  readonly until: number;
  readonly why: string;
}

export const timeText = (ms: number): string => new Date(ms).toISOString().replace(/\.\d+/, '');

export const coversHosts = (certificate: IssuedCertificate, hosts: readonly string[]): boolean =>
  hosts.every((host) => certificate.hosts.includes(host));

/** Leaves out what has expired, and what a clock that was far ahead has dated. */
export function withoutExpired({ server, order, failure, issued }: OrderRecord, now: number): OrderRecord {
  const recent = <T extends { at: number }>(part: T | undefined): T | undefined =>
    part !== undefined && part.at > now - recordLifetimeMs && part.at < now + hourMs ? part : undefined;
  return { server, order: recent(order), failure: recent(failure), issued: recent(issued) };
}

/** Other inputs end the back-off, but not the server's `Retry-After`, unless that was for hosts which are gone. */
export function waitAfterFailure({ failure }: OrderRecord, inputs: string, hosts: readonly string[]): Wait | undefined {
  if (failure === undefined) return undefined;
  const { at, count, isOutage, message, limitedHosts } = failure;
  const retryAfterMs = limitedHosts?.some((host) => hosts.includes(host)) === false ? 0 : failure.retryAfterMs;
  const pauseMs = failure.inputs === inputs ? backoffMs(count - 1, isOutage ? outageBackoff : refusalBackoff) : 0;
  return { until: at + Math.max(pauseMs, retryAfterMs), why: message, cause: failure.cause };
}

/** Stops a loop of successful orders. `due` is the certificate that is to be renewed, if this is a renewal. */
export function waitAfterIssue({ issued }: OrderRecord, inputs: string, due?: IssuedCertificate): Wait | undefined {
  if (issued?.inputs !== inputs) return undefined;
  if (due !== undefined)
    return {
      until: issued.at + Math.min(due.lifetimeMs / 4, reissueBackoff.maxMs),
      why: "the new certificate is due for renewal already: check the servers' clocks",
    };
  if (issued.count < freeIssues) return undefined;
  return {
    until: issued.at + backoffMs(issued.count - freeIssues, reissueBackoff),
    why: `it was issued ${issued.count} times in a row, and the CA limits that: stop what deletes or changes it`,
  };
}

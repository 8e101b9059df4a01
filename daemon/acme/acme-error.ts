import type { EventCause } from '../apimachinery/balsa/event-cause.ts';
/** A problem document: RFC 8555, 6.7. */
export interface AcmeProblem {
  readonly type?: string;
  readonly detail?: string;
  readonly identifier?: { readonly value?: string };
  readonly subproblems?: readonly AcmeProblem[];
}

export interface FailureDetails {
  /** The server was out of reach or out of order, which counts against no rate limit. */
  readonly isOutage?: boolean;
  /** From `Retry-After`. */
  readonly retryAfterMs?: number | undefined;
  /** The hosts that are to blame, if the others are not. */
  readonly hosts?: readonly string[];
  readonly cause?: EventCause;
  readonly problem?: AcmeProblem | undefined;
}

/** A failed exchange with the ACME server. The message is for the owner of the Ingress or Gateway. */
export class AcmeError extends Error {
  readonly details: FailureDetails;

  constructor(message: string, details: FailureDetails = {}) {
    super(message);
    this.details = details;
  }
}

export const problemType = (problem: AcmeProblem | undefined): string =>
  String(problem?.type ?? '').replace('urn:ietf:params:acme:error:', '');

const reachNodes = "port 80 of every address in the host's A and AAAA records must lead to a node";
const advice = new Map([
  ['connection', reachNodes],
  ['incorrectResponse', reachNodes],
  ['unauthorized', reachNodes],
  ['dns', 'the host needs an A or AAAA record that the CA can resolve'],
  ['caa', "the domain's CAA record must allow this CA"],
]);

/** The problems that Let's Encrypt ties to a host only by naming it in `detail`. It sends subproblems from two hosts on, if at all. */
const namesHostInDetail = new Set(['rejectedIdentifier', 'caa', 'rateLimited']);

/** Returns those of the `ordered` hosts that a failure is about. */
export function blamedHosts({ hosts = [], problem }: FailureDetails, ordered: readonly string[]): string[] {
  const identifiers = [problem, problem?.subproblems].flat().flatMap((one) => one?.identifier?.value ?? []);
  const named = ordered.filter((host) => hosts.includes(host) || identifiers.includes(host));
  if (named.length > 0 || !namesHostInDetail.has(problemType(problem))) return named;
  const words: string[] = String(problem?.detail).match(/[\w-]+(\.[\w-]+)*/g) ?? [];
  const mentioned = ordered.filter((host) => words.includes(host));
  if (mentioned.length > 0 || problemType(problem) !== 'rateLimited') return mentioned;
  // The limit on certificates names the registered domain.
  return ordered.filter((host) => words.some((word) => word.includes('.') && host.endsWith(`.${word}`)));
}

/** Let's Encrypt's link that unpauses a host comes last, and is long. */
const maxDetailLength = 4000;

export const describeProblem = (problem: AcmeProblem | undefined): string =>
  [problemType(problem), String(problem?.detail ?? 'no reason is given').slice(0, maxDetailLength)]
    .filter(Boolean)
    .join(': ');

export function describeValidation(problem: AcmeProblem | undefined): string {
  const wayOut = advice.get(problemType(problem));
  return describeProblem(problem) + (wayOut === undefined ? '' : ` (${wayOut})`);
}

/** Let's Encrypt's longest limit is a week. */
const maxRetryAfterMs = 8 * 86_400_000;

/** A date is held against the response's own, since the clocks may differ. */
export function retryAfterMs(
  retryAfter: string | undefined,
  date: string | undefined,
  now: number,
): number | undefined {
  if (retryAfter === undefined) return undefined;
  const ms = /^\d+$/.test(retryAfter)
    ? Number(retryAfter) * 1000
    : Date.parse(retryAfter) - (Date.parse(date ?? '') || now);
  return ms > 0 ? Math.min(ms, maxRetryAfterMs) : undefined;
}

import type { ApiError } from '../../apimachinery/api-error.ts';
import type { RequestNotes } from '../admission/admission.ts';
import type { Decision } from '../authorization/authorizer.ts';
import type { Exchange } from '../http/exchange.ts';

/** What those who serve a request have to tell its record. */
export interface AuditNotes {
  readonly annotations: Record<string, string>;
  /** The body, parsed from whichever form it came in. */
  sent?: unknown;
  failure?: ApiError['status'];
}

const recorded = new WeakMap<Exchange, AuditNotes>();

/** Opens the notes of a request that is being recorded. */
export function openNotes(exchange: Exchange): AuditNotes {
  const notes = { annotations: {} };
  recorded.set(exchange, notes);
  return notes;
}

/** Yields `body`. */
export function noteBody<T extends { readonly value: unknown }>(exchange: Exchange, body: T): T {
  const notes = recorded.get(exchange);
  if (notes !== undefined) notes.sent = body.value;
  return body;
}

export function noteFailure(exchange: Exchange, { status }: ApiError): void {
  const notes = recorded.get(exchange);
  if (notes !== undefined) notes.failure = status;
}

export function noteDecision(exchange: Exchange, { allowed, reason }: Decision): void {
  const annotations = recorded.get(exchange)?.annotations;
  if (annotations === undefined) return;
  annotations['authorization.k8s.io/decision'] = allowed ? 'allow' : 'forbid';
  annotations['authorization.k8s.io/reason'] = reason;
}

/** Takes what admission notes: for the audit log's record of the request, if there is one, and for its metrics. */
export function notesOn(exchange: Exchange): RequestNotes {
  return {
    annotate(key, value) {
      const annotations = recorded.get(exchange)?.annotations;
      // What was noted first stays.
      if (annotations !== undefined) annotations[key] ??= value;
    },
    waited(ms) {
      exchange.waitedMs += ms;
    },
  };
}

import { qualifiedName } from '../../apimachinery/name-syntax.ts';
import type { Status } from '../../apimachinery/types/meta-v1.ts';
import type { RequestNotes } from '../admission/admission.ts';
import type { Decision } from '../authorization/authorizer.ts';
import type { Exchange } from '../http/exchange.ts';
import type { AuditLevel } from './policy.ts';

/** The details that a request's handlers add to its audit record. */
export interface AuditNotes {
  readonly level: AuditLevel;
  readonly annotations: Record<string, string>;
  /** The body, parsed from whichever form it came in. */
  sent?: unknown;
  /** The body as an object of its kind, with defaults; fails with an `ApiError` where it is none. Absent: it is a patch. */
  decode?: (() => object) | undefined;
  /** The body of the response: a value, or the bytes that were ready. */
  answer?: unknown;
  status?: Status;
}

const recorded = new WeakMap<Exchange, AuditNotes>();

/** Opens the notes of a request that is being recorded. */
export function openNotes(exchange: Exchange, level: AuditLevel): AuditNotes {
  const notes = { level, annotations: {} };
  recorded.set(exchange, notes);
  return notes;
}

export function noteBody(exchange: Exchange, sent: unknown, decode?: () => object): void {
  const notes = recorded.get(exchange);
  if (notes !== undefined) Object.assign(notes, { sent, decode });
}

export function noteAnswer(exchange: Exchange, value: unknown): void {
  const notes = recorded.get(exchange);
  if (notes === undefined) return;
  notes.answer = value;
  if ((value as Status).kind === 'Status') notes.status = value as Status;
}

/** Counts only where the value that they were made of is not known. */
export function noteAnswerBytes(exchange: Exchange, body: Buffer | string, encoding?: BufferEncoding): void {
  const notes = recorded.get(exchange);
  if (notes?.level === 'RequestResponse')
    notes.answer ??= typeof body === 'string' ? Buffer.from(body, encoding) : body;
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
    socket: exchange.caller?.credentials?.socket ?? exchange.socket,
    annotate(key, value, showsContent = false) {
      const notes = recorded.get(exchange);
      if (notes === undefined || (showsContent && notes.level === 'Metadata') || qualifiedName(key).length > 0) return;
      // The first value of an annotation wins.
      notes.annotations[key] ??= value;
    },
    waited(ms) {
      exchange.waitedMs += ms;
    },
  };
}

// The refusals of a write that Kubernetes does not have. The error names them in a cause, and an event in an annotation.
import { fields, name, optional, text, tryParseReport } from '../../lib/report-shape.ts';
import { type ApiError, isApiError } from '../api-error.ts';
import type { Event } from '../types/core-v1.ts';
import { storageLimitCause } from './storage-limit-error.ts';

const reasons = [storageLimitCause, 'PluginFailed', 'PluginDenied'] as const;
export type RefusalReason = (typeof reasons)[number];

const refusalAnnotation = 'balsa.io/refusal';

export interface Refusal {
  readonly reason: string;
  /** The name of the plugin. */
  readonly field?: string | undefined;
  readonly message: string;
}

export function withRefusal(
  error: ApiError,
  cause: { reason: RefusalReason; field?: string; message: string },
): ApiError {
  error.status.details = { ...error.status.details, causes: [...error.causes, cause] };
  return error;
}

/** The details of the event that reports `error`. */
export function refusalDetails(error: unknown): { annotations?: Record<string, string> } {
  const cause = isApiError(error) && error.causes.find(({ reason }) => reasons.some((one) => one === reason));
  if (!cause) return {};
  return { annotations: { [refusalAnnotation]: JSON.stringify({ ...cause, message: cause.message?.slice(0, 1000) }) } };
}

const shape = fields<Refusal>({ reason: name(63), field: optional(name(253)), message: text(1000) });

export const refusalOf = (event: Event | undefined): Refusal | undefined =>
  tryParseReport(event?.metadata?.annotations?.[refusalAnnotation], shape);

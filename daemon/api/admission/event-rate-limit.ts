import { createHash } from 'node:crypto';
import type { Event } from '../../apimachinery/types/core-v1.ts';
import { type ConfigKind, checkKind } from '../config-files/config-file.ts';
import { FieldError, oneOf, required } from '../config-files/shape.ts';
import { tooManyRequests } from '../status-errors.ts';
import type { AdmissionPlugin, AdmissionRequest } from './admission.ts';

/** Each type of limit, with what names the bucket of a request. */
const bucketKeys = {
  Server: (): string => '',
  Namespace: ({ namespace }: AdmissionRequest): string => namespace,
  User: ({ identity }: AdmissionRequest): string => identity.name,
  SourceAndObject({ object }: AdmissionRequest): string {
    const { source, involvedObject: about } = object as Partial<Event>;
    return [source?.component, source?.host, about?.kind, about?.namespace, about?.name, about?.uid].join('/');
  },
} as const;

export interface EventLimit {
  readonly type: keyof typeof bucketKeys;
  readonly qps: number;
  readonly burst: number;
  /** How many buckets are kept; the one that was used longest ago goes first. */
  readonly cacheSize: number;
}

const kind: ConfigKind = {
  kind: 'Configuration',
  apiVersions: ['eventratelimit.admission.k8s.io/v1alpha1'],
  fields: { limits: [{ type: 'string', qps: 'number', burst: 'number', cacheSize: 'number' }] },
};

export function readEventLimits(document: unknown, field: string): EventLimit[] {
  const at = `${field}${field && '.'}limits`;
  const { limits } = checkKind<{ limits?: Partial<EventLimit>[] }>(document, kind, field);
  return required(limits, at).map(({ type, qps = 0, burst = 0, cacheSize }, index) => {
    const numbers = { qps, burst, cacheSize: cacheSize || 4096 };
    for (const [name, value] of Object.entries(numbers))
      if (!Number.isInteger(value) || value < 1)
        throw new FieldError(`${at}[${index}].${name}`, 'must be a whole number above 0');
    return { ...numbers, type: oneOf(type, Object.keys(bucketKeys) as EventLimit['type'][], `${at}[${index}].type`) };
  });
}

/** Returns a function that takes a token from the request's bucket, or returns false if that is empty. */
function limiterOf({ type, qps, burst, cacheSize }: EventLimit): (request: AdmissionRequest) => boolean {
  const buckets = new Map<string, { readonly tokens: number; readonly at: number }>();
  return (request) => {
    // The client chooses the key's length.
    const key = createHash('sha256').update(bucketKeys[type](request)).digest('base64');
    const now = performance.now();
    const last = buckets.get(key) ?? { tokens: burst, at: now };
    const tokens = Math.min(burst, last.tokens + ((now - last.at) / 1000) * qps);
    buckets.delete(key);
    buckets.set(key, { tokens: tokens >= 1 ? tokens - 1 : tokens, at: now });
    if (buckets.size > cacheSize) buckets.delete(buckets.keys().next().value!);
    return tokens >= 1;
  };
}

/** Refuses writes of Events beyond the configured rates. */
export function eventRateLimit(limits: readonly EventLimit[]): AdmissionPlugin {
  const limiters = limits.map((limit) => ({ type: limit.type, take: limiterOf(limit) }));
  return {
    name: 'EventRateLimit',
    operations: ['CREATE', 'UPDATE'],
    resources: ['events', 'events.events.k8s.io'],
    validate(request) {
      if (request.dryRun) return;
      const [reached] = limiters.filter(({ take }) => !take(request));
      if (reached !== undefined)
        throw tooManyRequests(`limit reached on type ${reached.type} for key ${bucketKeys[reached.type](request)}`, 1);
    },
  };
}

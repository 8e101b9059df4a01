import { Counter, Histogram } from 'prom-client';
import { Buckets } from '../../lib/metrics/buckets.ts';
import { metrics } from '../../lib/metrics/metrics.ts';
import { publishHistogram } from '../../lib/metrics/read-histogram.ts';
import { removeSeries } from '../../lib/metrics/remove-series.ts';

/** Changing objects, or looking at the final ones. */
export type AdmissionStep = 'admit' | 'validate';

const steps = 'apiserver_admission_step_admission_duration_seconds';
publishHistogram(steps, 'Seconds that all mutating, and all validating, plugins together take for a request.', () =>
  samplesOf(steps, false),
);

const controllers = 'apiserver_admission_controller_admission_duration_seconds';
publishHistogram(
  controllers,
  'Seconds that each admission plugin takes, by operation, step and whether it refused.',
  () => samplesOf(controllers, true),
);

const webhooks = new Histogram({
  name: 'apiserver_admission_webhook_admission_duration_seconds',
  help: 'Seconds that each webhook takes to answer.',
  labelNames: ['name', 'type', 'operation', 'rejected'],
  buckets: [0.005, 0.025, 0.1, 0.5, 1, 2.5, 10, 25],
  registers: [metrics],
});

const requests = new Counter({
  name: 'apiserver_admission_webhook_request_total',
  help: 'Calls of each webhook, by how they ended.',
  labelNames: ['name', 'type', 'operation', 'code', 'rejected'],
  registers: [metrics],
});

const rejections = new Counter({
  name: 'apiserver_admission_webhook_rejection_count',
  help: 'Requests that were refused by a webhook, or because it failed.',
  labelNames: ['name', 'type', 'operation', 'error_type', 'rejection_code'],
  registers: [metrics],
});

const failOpens = new Counter({
  name: 'apiserver_admission_webhook_fail_open_count',
  help: 'Requests that went on although a webhook had failed.',
  labelNames: ['name', 'type'],
  registers: [metrics],
});

const checks = new Counter({
  name: 'apiserver_validating_admission_policy_check_total',
  help: 'Checks by validating policies, by binding and by what came of them.',
  labelNames: ['policy', 'policy_binding', 'enforcement_action', 'error_type'],
  registers: [metrics],
});

const seconds = (started: number) => (performance.now() - started) / 1000;
const stepBounds = [0.005, 0.025, 0.1, 0.5, 1, 2.5];
/** How long a step, or one plug-in's part of it, takes. */
export class Timing {
  readonly labels: Readonly<Record<string, string>>;
  readonly passed: Buckets = new Buckets(stepBounds);
  rejected: Buckets | undefined;

  constructor(labels: Readonly<Record<string, string>>) {
    this.labels = labels;
  }

  /** `started`: by the clock of `performance`. Returns the present time. */
  observe(isRejected: boolean, started: number): number {
    const now = performance.now();
    if (isRejected) this.rejected ??= new Buckets(stepBounds);
    (isRejected ? this.rejected! : this.passed).observe((now - started) / 1000);
    return now;
  }
}

const timings = new Map<string, Timing>();

/** `name`: of a plug-in; absent: the whole step. */
export function timingOf(type: AdmissionStep, operation: string, name?: string): Timing {
  const key = `${type} ${operation} ${name}`;
  return timings.getOrInsertComputed(key, () => new Timing({ type, operation, ...(name && { name }) }));
}

const samplesOf = (metric: string, ofPlugins: boolean) =>
  [...timings.values()]
    .filter(({ labels }) => 'name' in labels === ofPlugins)
    .flatMap(({ labels, passed, rejected }) => [
      ...passed.samples(metric, { ...labels, rejected: 'false' }),
      ...(rejected?.samples(metric, { ...labels, rejected: 'true' }) ?? []),
    ]);

/** How a call of a webhook ended: `code` is that of the answer to the user, 200 when the webhook let the request through. */
export function observeWebhook(
  name: string,
  type: AdmissionStep,
  operation: string,
  { code, started, isFailure }: { readonly code: number; readonly started: number; readonly isFailure: boolean },
): void {
  const rejected = String(code !== 200);
  webhooks.observe({ name, type, operation, rejected }, seconds(started));
  requests.inc({ name, type, operation, code: String(code), rejected });
  if (code === 200) return;
  const error_type = isFailure ? 'calling_webhook_error' : 'no_error';
  rejections.inc({ name, type, operation, error_type, rejection_code: isFailure ? '0' : String(code) });
}

export function countFailOpen(name: string, type: AdmissionStep): void {
  failOpens.inc({ name, type: type === 'admit' ? 'admit' : 'validating' });
}

/** `action`: `allow`, `deny`, `warn` or `audit`. */
export function countPolicyCheck(policy: string, binding: string, action: string, isError = false): void {
  checks.inc({
    policy,
    policy_binding: binding,
    enforcement_action: action,
    error_type: isError ? 'invalid_error' : 'no_error',
  });
}

/** Removes the series of all webhooks, policies and bindings but those named. */
export async function removeAdmissionSeries(
  kept: Readonly<Record<'webhooks' | 'policies' | 'bindings', ReadonlySet<unknown>>>,
): Promise<void> {
  for (const metric of [webhooks, requests, rejections, failOpens])
    await removeSeries(metric, ({ name }) => !kept.webhooks.has(name));
  await removeSeries(
    checks,
    ({ policy, policy_binding }) => !kept.policies.has(policy) || !kept.bindings.has(policy_binding),
  );
}

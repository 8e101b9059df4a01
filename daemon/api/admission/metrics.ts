import { Counter, Histogram } from 'prom-client';
import { Buckets } from '../../metrics/buckets.ts';
import { metrics } from '../../metrics/metrics.ts';
import { publishHistogram } from '../../metrics/read-histogram.ts';

/** Changing objects, or looking at the final ones. */
export type AdmissionStep = 'admit' | 'validate';

const steps = 'apiserver_admission_step_admission_duration_seconds';
publishHistogram(
  steps,
  'Admission sub-step latency histogram in seconds, broken out for each operation and API resource and step type (validate or admit).',
  () => series.flatMap(({ labels, buckets }) => buckets.samples(steps, labels)),
);

const webhooks = new Histogram({
  name: 'apiserver_admission_webhook_admission_duration_seconds',
  help: 'Admission webhook latency histogram in seconds, identified by name and broken out for each operation and API resource and type (validate or admit).',
  labelNames: ['name', 'type', 'operation', 'rejected'],
  buckets: [0.005, 0.025, 0.1, 0.5, 1, 2.5, 10, 25],
  registers: [metrics],
});

const requests = new Counter({
  name: 'apiserver_admission_webhook_request_total',
  help: 'Admission webhook request total, identified by name and broken out for each admission type (validating or mutating) and operation.',
  labelNames: ['name', 'type', 'operation', 'code', 'rejected'],
  registers: [metrics],
});

const rejections = new Counter({
  name: 'apiserver_admission_webhook_rejection_count',
  help: 'Admission webhook rejection count, identified by name and broken out for each admission type (validating or admit) and operation.',
  labelNames: ['name', 'type', 'operation', 'error_type', 'rejection_code'],
  registers: [metrics],
});

const failOpens = new Counter({
  name: 'apiserver_admission_webhook_fail_open_count',
  help: 'Admission webhook fail open count, identified by name and broken out for each admission type (validating or mutating).',
  labelNames: ['name', 'type'],
  registers: [metrics],
});

const checks = new Counter({
  name: 'apiserver_validating_admission_policy_check_total',
  help: 'Validation admission policy check total, labeled by policy and further identified by binding and enforcement action taken.',
  labelNames: ['policy', 'policy_binding', 'enforcement_action', 'error_type'],
  registers: [metrics],
});

const seconds = (started: number) => (performance.now() - started) / 1000;
const stepBounds = [0.005, 0.025, 0.1, 0.5, 1, 2.5];
const series: {
  readonly labels: Readonly<Record<'type' | 'operation' | 'rejected', string>>;
  readonly buckets: Buckets;
}[] = [];

/** `started`: by the clock of `performance`. */
export function observeStep(type: AdmissionStep, operation: string, isRejected: boolean, started: number): void {
  const rejected = String(isRejected);
  let found = series.find(
    ({ labels }) => labels.operation === operation && labels.type === type && labels.rejected === rejected,
  );
  if (found === undefined) {
    found = { labels: { type, operation, rejected }, buckets: new Buckets(stepBounds) };
    series.push(found);
  }
  found.buckets.observe(seconds(started));
}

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

import { Counter } from 'prom-client';
import { metrics } from '../../lib/metrics/metrics.ts';

/** Plain numbers, which the counters read when they are asked for. */
export const attempts = {
  authentication: { success: 0, error: 0 },
  authorization: { allowed: 0, denied: 0, 'no-opinion': 0, error: 0 },
};

const counters = [
  ['authentication_attempts', 'Requests by whether their credentials were accepted.', attempts.authentication],
  ['authorization_attempts_total', 'Requests by what the authorizers decided.', attempts.authorization],
] as const;

for (const [name, help, counts] of counters) {
  new Counter({
    name,
    help,
    labelNames: ['result'],
    registers: [metrics],
    collect() {
      this.reset();
      for (const [result, count] of Object.entries(counts)) this.inc({ result }, count);
    },
  });
}

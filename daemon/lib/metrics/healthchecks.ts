export interface HealthResult {
  readonly name: string;
  /** The endpoint: `healthz`, `livez` or `readyz`. */
  readonly type: string;
  readonly isHealthy: boolean;
}

/** The text of `/metrics/slis`, which kube-prometheus scrapes from every component. Names are constants of ours. */
export function healthcheckMetrics(results: readonly HealthResult[]): string {
  return [
    '# HELP kubernetes_healthcheck Whether a health check passes (1) or fails (0).',
    '# TYPE kubernetes_healthcheck gauge',
    ...results.map(
      ({ name, type, isHealthy }) => `kubernetes_healthcheck{name="${name}",type="${type}"} ${Number(isHealthy)}`,
    ),
    '',
  ].join('\n');
}

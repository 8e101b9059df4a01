// The kubelet's metrics of its certificates. Kubernetes has a client and a serving certificate, each
// with metrics of its own. Here one certificate does both jobs, so both sets describe that one.
import { X509Certificate } from 'node:crypto';
import { Counter, Gauge } from 'prom-client';
import { nodeMetrics } from '../lib/metrics/metrics.ts';

let currentPem: (() => string) | undefined;

for (const use of ['client', 'server']) {
  new Gauge({
    name: `kubelet_certificate_manager_${use}_ttl_seconds`,
    help: "Seconds until the kubelet's certificate expires; negative once it has expired.",
    registers: [nodeMetrics],
    collect() {
      const expiry = currentPem === undefined ? Infinity : Date.parse(new X509Certificate(currentPem()).validTo);
      this.set(Math.trunc((expiry - Date.now()) / 1000));
    },
  });
}

const renewalErrors = [
  'kubelet_certificate_manager_client_expiration_renew_errors',
  'kubelet_server_expiration_renew_errors',
].map((name) => new Counter({ name, help: "Failed renewals of the kubelet's certificate.", registers: [nodeMetrics] }));

/** `pem` is called at each scrape. */
export function measureKubeletCertificate(pem: () => string): void {
  currentPem = pem;
}

export function countKubeletRenewalError(): void {
  for (const counter of renewalErrors) counter.inc();
}

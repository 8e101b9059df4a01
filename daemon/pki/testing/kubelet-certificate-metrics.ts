import { nodeMetrics } from '../../lib/metrics/metrics.ts';

/** What a scrape of the kubelet says now. Each list has the client certificate's value, and then the server's. */
export async function kubeletCertificateMetrics(): Promise<{ daysLeft: number[]; renewalErrors: number[] }> {
  const text = await nodeMetrics.metrics();
  const sample = (name: string): number => Number(new RegExp(`^kubelet_${name} (.*)`, 'm').exec(text)?.[1]);
  return {
    daysLeft: ['client', 'server'].map((use) => Math.round(sample(`certificate_manager_${use}_ttl_seconds`) / 86_400)),
    renewalErrors: ['certificate_manager_client', 'server'].map((use) => sample(`${use}_expiration_renew_errors`)),
  };
}

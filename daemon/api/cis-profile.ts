// The API server's configuration under `--profile cis`, where the administrator's files give none.
import type { AdmissionConfig } from './admission/admission-config.ts';
import { type LevelVersion, latest } from './admission/pod-security/policy.ts';
import type { AuditPolicy } from './audit/policy.ts';

const restricted: LevelVersion = { level: 'restricted', minor: latest };

export const cisAdmissionConfig: AdmissionConfig = {
  PodSecurity: {
    defaults: { enforce: restricted, audit: restricted, warn: restricted },
    exemptions: { namespaces: ['kube-system'] },
  },
  // A limit for the whole server would let one namespace suppress the events of all others.
  EventRateLimit: [{ type: 'Namespace', qps: 50, burst: 500, cacheSize: 2000 }],
};

/** Records who did what, without bodies, which can hold Secrets. Heartbeats and health checks would fill the log. */
export const cisAuditPolicy: AuditPolicy = {
  omitStages: ['RequestReceived'],
  rules: [
    {
      level: 'None',
      verbs: ['get', 'update', 'patch'],
      namespaces: ['kube-node-lease'],
      userGroups: ['system:nodes'],
      resources: [{ group: 'coordination.k8s.io', resources: ['leases'] }],
    },
    { level: 'None', nonResourceURLs: ['/healthz*', '/livez*', '/readyz*'] },
    { level: 'Metadata' },
  ],
};

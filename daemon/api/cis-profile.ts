// The admission configuration and the audit policy that `--profile cis` uses, unless the administrator's own files set them.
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

/**
 * Records who did what, but no request or response bodies, which can hold Secrets. Node heartbeats and health checks
 * are not recorded, because they would fill the log.
 */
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

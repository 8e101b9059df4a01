import { join } from 'node:path';
import type { AuditOptions } from '../api/audit/configured-log.ts';
import type { Config } from '../config/config.ts';

/** Returns undefined if the server keeps no audit log. */
export function auditOptionsOf(config: Config): AuditOptions | undefined {
  if (config.auditPolicyFile === '' && config.profile !== 'cis') return undefined;

  // A number or an age of backups asks for rotation; this size is kube-apiserver's default.
  const defaultMebibytes = config.auditLogMaxbackup + config.auditLogMaxage > 0 ? 100 : 0;
  return {
    policyFile: config.auditPolicyFile || undefined,
    logPath: config.auditLogPath || join(config.dataDir, 'audit.log'),
    rotation: {
      maxBytes: (config.auditLogMaxsize || defaultMebibytes) * 2 ** 20,
      maxBackups: config.auditLogMaxbackup,
      maxAgeMs: config.auditLogMaxage * 86_400_000,
    },
  };
}

import { readTextFile } from '../../apimachinery/text-file.ts';
import type { Logger } from '../../lib/logger.ts';
import { cisAuditPolicy } from '../cis-profile.ts';
import type { AuditRotation } from './audit-file.ts';
import { type AuditLog, openAuditLog } from './audit-log.ts';
import { parseAuditPolicy } from './policy.ts';

export interface AuditOptions {
  /** An audit.k8s.io/v1 Policy. Default: that of `--profile cis`. */
  readonly policyFile?: string | undefined;
  readonly logPath: string;
  readonly rotation?: AuditRotation;
}

/** Throws if the policy cannot be read. */
export function openConfiguredLog({ policyFile, logPath, rotation }: AuditOptions, logger: Logger): AuditLog {
  const policy =
    policyFile === undefined
      ? cisAuditPolicy
      : parseAuditPolicy(readTextFile(policyFile), policyFile, (warning) => logger.warn(warning));
  return openAuditLog(policy, logPath, logger, rotation);
}

// What a node concludes about its copy from the record, the kernel and its own last report.
import { reportOf } from '../rules/report.ts';
import { isDisputed } from '../rules/transitions.ts';
import type { Findings } from './node-context.ts';

export const isServing = ({ record, own, status }: Findings): boolean =>
  record.primary === own.node &&
  own.state === 'Current' &&
  !isDisputed(record) &&
  status?.state.role === 'Primary' &&
  status.state.disk === 'UpToDate' &&
  !status.state.isSuspended;

export const isDiskFailureReported = ({ volume, own }: Findings): boolean =>
  reportOf(volume, own).hasDiskFailed === true;

/** A copy without a device goes by its last report. */
export const hasDiskFailed = (findings: Findings): boolean =>
  findings.status === undefined ? isDiskFailureReported(findings) : findings.status.state.disk === 'Diskless';

/** The record forgets what a copy was before it became `Unconfirmed`, so the report carries that on. A restore ends it. */
export function wasCurrentUntilRestart(findings: Findings): boolean {
  const { volume, own, status } = findings;
  if (hasDiskFailed(findings) || own.mustCheckIn) return false;
  if (own.state === 'Current') return status === undefined;
  return own.state === 'Unconfirmed' && reportOf(volume, own).wasCurrent === true;
}

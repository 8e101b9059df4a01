import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { within } from '../../daemon/lib/bounded-wait.ts';
import { errorMessage } from '../../daemon/lib/errors.ts';
import { type ConnectionFlags, connect } from '../client/connection.ts';
import type { ControlClient } from '../client/services.ts';
import type { Finding } from './finding.ts';

const timeoutMs = 3000;

/** Returns the findings, or why there are none. The user's current context is not used: it may be any cluster. */
export async function askCluster(
  flags: ConnectionFlags,
  dataDir: string,
  examine: (client: ControlClient) => Promise<Finding[]>,
): Promise<Finding[] | string> {
  const kubeconfig = flags.kubeconfig ?? join(dataDir, 'admin.kubeconfig');
  if (flags.kubeconfig === undefined && !existsSync(kubeconfig)) return [];

  try {
    using client = connect({ ...flags, kubeconfig });
    return (await within(timeoutMs, examine(client))) ?? 'no answer';
  } catch (error) {
    return errorMessage(error).split('\n')[0] ?? '';
  }
}

export const uncheckedFinding = (check: string, reason: string): Finding => ({
  check,
  verdict: 'warning',
  found: `cannot be checked: ${reason}`,
  advice: 'run doctor again as root, while the API answers',
});

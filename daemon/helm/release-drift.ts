// Tells a release that the user's own helm has changed from one that its HelmChart has outdated.
import type { HelmChart } from '../apimachinery/balsa/helm-chart.ts';
import { redeployCommand } from './chart-status.ts';
import type { Revision } from './release-history.ts';

interface Drift {
  readonly reason: 'ReleaseChanged' | 'ReleaseMissing';
  readonly cause: string;
}

/**
 * Returns what has been done to the release since Balsa applied the inputs with this `hash`, or undefined if nothing has, or if those
 * inputs are still due. `wasDeployed`: the HelmChart's annotation has these inputs, and outlasts the history.
 */
export function driftOf(history: readonly Revision[], hash: string, wasDeployed: boolean): Drift | undefined {
  const [latest] = history;
  if (latest === undefined || latest.status.startsWith('uninstall'))
    return wasDeployed
      ? { reason: 'ReleaseMissing', cause: 'was uninstalled, or deleted with its namespace' }
      : undefined;
  if (latest.status === 'superseded' && wasDeployed)
    return { reason: 'ReleaseChanged', cause: `has lost the records after revision ${latest.number}` };
  if (latest.isOurs) return undefined;
  const lastOwn = history.find(({ isOurs }) => isOurs);
  const showsHash = lastOwn ? lastOwn.hash === hash : wasDeployed || latest.hash === hash;
  const wasApplied = latest.isUntrusted ? wasDeployed : showsHash;
  const cause = `has revision ${latest.number} from another helm, such as a rollback`;
  return wasApplied ? { reason: 'ReleaseChanged', cause } : undefined;
}

export function describeDrift(chart: HelmChart, { cause }: Drift): string {
  return `the release ${chart.metadata.name} ${cause}. It stays so until the chart or its values change. To deploy it again: ${redeployCommand(chart)}`;
}

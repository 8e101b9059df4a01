// The cluster settings that change without a restart of the API server or the kubelet, and so without breaking off
// watches, exec sessions, Helm runs or operations on volumes.
import type { Config } from '../config/options.ts';
import { own } from '../lib/own-keys.ts';

/** Names in the node's component table. */
type Rows = readonly string[];

const notifications: Rows = ['notifications'];
const acme: Rows = ['acme', 'traefik'];
const controllers: Rows = ['controllers'];
const ingressStatus: Rows = ['ingress-status'];

/**
 * The rows that read each option when they start. Any other user of such an option must read it from `config` at each
 * use. A change of an option that is missing here restarts every row that needs `applied-settings`.
 */
export const settingReaders = {
  notifyUrl: notifications,
  notifyFormat: notifications,
  heartbeatUrl: notifications,
  clusterName: notifications,
  backupConfig: ['volume-backups', 'backup-cache', 'missing-backups'],
  snapshotPasswordFile: [],
  acmeEmail: acme,
  acmeServer: acme,
  acmeCaFile: acme,
  historyRetention: [],
  trustedCidrs: ['network', 'proxy'],
  nodeMonitorGracePeriod: controllers,
  nodeMonitorPeriod: controllers,
  nodeStartupGracePeriod: controllers,
  nodeEvictionRate: controllers,
  secondaryNodeEvictionRate: controllers,
  unhealthyZoneThreshold: controllers,
  largeClusterSizeThreshold: controllers,
  terminatedPodGcThreshold: controllers,
  ingressNginxClass: ingressStatus,
  ingressTraefikClass: [...ingressStatus, 'traefik'],
  ingressDefaultCertificate: ingressStatus,
  ingressRedirectHttps: ingressStatus,
  ingressExclusiveHosts: ingressStatus,
} satisfies Partial<Record<keyof Config, Rows>>;

/** Returns the rows that must restart for a change of these options, or undefined if all must. */
export function rowsToRestartFor(options: readonly string[], before: Config, after: Config): Rows | undefined {
  // The API server decides at its start whether it records a history at all.
  if ((before.historyRetention === 0) !== (after.historyRetention === 0)) return undefined;

  const rows = options.map((name) => own<Rows>(settingReaders, name));
  return rows.every((each) => each !== undefined) ? ['options', ...new Set(rows.flat())] : undefined;
}

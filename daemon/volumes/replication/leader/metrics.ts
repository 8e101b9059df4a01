import { Gauge, Registry } from 'prom-client';
import type { PersistentVolume } from '../../../apimachinery/types/core-v1.ts';
import type { NodeLookup } from '../rules/copy-health.ts';
import { replicationHealth } from '../rules/health.ts';

/** The metrics of replicated volumes, as text. They are computed for each scrape, so no series outlives its copy. */
export function replicationMetrics(volumes: readonly PersistentVolume[], nodeNamed: NodeLookup): Promise<string> {
  const registry = new Registry();
  const gauge = (name: string, help: string, ...labels: string[]): Gauge => {
    const labelNames = ['namespace', 'persistentvolumeclaim', 'persistentvolume', ...labels];
    return new Gauge({ name, help, labelNames, registers: [registry] });
  };
  const isProtected = gauge(
    'balsa_volume_protected',
    '1 while both copies of a replicated volume are connected and up to date',
  );
  const copies = gauge('balsa_volume_copies', "A volume's copies, by node, role and state", 'node', 'role', 'state');
  const resync = gauge('balsa_volume_resync_ratio', 'The progress of a copy that catches up, from 0 to 1', 'node');
  const verified = gauge('balsa_volume_verified_timestamp_seconds', "When a volume's copies were last compared");

  for (const volume of volumes) {
    const health = replicationHealth(volume, nodeNamed);
    if (health === undefined) continue;

    const { namespace = '', name = '' } = volume.spec.claimRef ?? {};
    const labels = { namespace, persistentvolumeclaim: name, persistentvolume: volume.metadata.name ?? '' };
    if (health.state !== 'Off') isProtected.set(labels, Number(health.state === 'Protected'));
    if (health.verifiedAt) verified.set(labels, Date.parse(health.verifiedAt) / 1000);
    for (const { node, role, state, syncedPercent } of health.copies) {
      copies.inc({ ...labels, node, role, state });
      if (syncedPercent !== undefined) resync.set({ ...labels, node }, syncedPercent / 100);
    }
  }
  return registry.metrics();
}

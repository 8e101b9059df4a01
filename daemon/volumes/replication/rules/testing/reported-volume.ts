// The replicated volume of the claim default/data, with its nodes' reports.
import type { PersistentVolume } from '../../../../apimachinery/types/core-v1.ts';
import { localPathObject } from '../../../directories/rules/volume.ts';
import type { DeviceState } from '../device-state.ts';
import { type CopyState, type Replication, withReplication } from '../record.ts';
import { type CopyReport, copyReportPrefix } from '../report.ts';

const path = '/v/pvc-1_default_data';

export const deviceWith = (fields: Partial<DeviceState> = {}): CopyReport => ({
  device: {
    ...({ role: 'Secondary', disk: 'UpToDate', peerRole: 'Secondary', peerDisk: 'UpToDate' } as const),
    connection: 'Connected',
    isSuspended: false,
    ...fields,
  },
});

/** Both tables are by node, and the first node is the primary. A report confirms that all is well, unless it is given. */
export function reportedVolume(
  states: Readonly<Record<string, CopyState>>,
  reports: Readonly<Record<string, CopyReport>> = {},
  fields: Partial<Replication> = {},
): PersistentVolume {
  const copies = Object.entries(states).map(([node, state], index) => ({
    id: `0000000${index}`,
    node,
    path,
    state,
    decisions: 2,
  }));
  const primary = copies[0]?.node ?? 'b';
  const volume = localPathObject(
    { volume: 'pvc-1', node: primary, path },
    {
      capacity: { storage: '1Gi' },
      accessModes: ['ReadWriteOnce'],
      persistentVolumeReclaimPolicy: 'Retain',
      claimRef: { namespace: 'default', name: 'data' },
    },
  );
  const annotations = { ...volume.metadata.annotations };
  for (const { id, node } of copies)
    annotations[copyReportPrefix + id] = JSON.stringify({ ...deviceWith(), decisionsOnDisk: 2, ...reports[node] });

  const bound = { ...volume, metadata: { ...volume.metadata, annotations }, status: { phase: 'Bound' } } as const;
  return withReplication(
    { apiVersion: 'v1', kind: 'PersistentVolume', ...bound },
    { copies, primary, port: 17400, ...fields },
  );
}

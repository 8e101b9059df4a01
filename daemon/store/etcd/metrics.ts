import { Gauge, Registry } from 'prom-client';
import { publishHistogram } from '../../metrics/read-histogram.ts';
import type { EmbeddedStore } from '../embedded-store.ts';

interface Figure {
  readonly help: string;
  value(store: EmbeddedStore): number;
}

/** What dashboards and alerts of etcd, and `etcdctl check`, look for: under etcd's names, asked when somebody looks. */
const figures: Readonly<Record<string, Figure>> = {
  etcd_server_has_leader: {
    help: 'Whether or not a leader exists. 1 is existence, 0 is not.',
    value: ({ thread }) => ((thread.state?.leader ?? 0) === 0 ? 0 : 1),
  },
  etcd_server_is_leader: {
    help: 'Whether or not this member is a leader. 1 if is, 0 otherwise.',
    value: (store) => (store.isLeader() ? 1 : 0),
  },
  etcd_server_proposals_committed_total: {
    help: 'The total number of consensus proposals committed.',
    value: ({ native }) => native.logState().hardState.commit,
  },
  etcd_server_proposals_applied_total: {
    help: 'The total number of consensus proposals applied.',
    value: ({ native }) => native.state().appliedIndex,
  },
  etcd_server_quota_backend_bytes: {
    help: 'Current backend storage quota size in bytes.',
    value: ({ native }) => native.stats().quotaBytes,
  },
  etcd_mvcc_db_total_size_in_bytes: {
    help: 'Total size of the underlying database physically allocated in bytes.',
    value: ({ native }) => native.stats().dbSize,
  },
  etcd_mvcc_db_total_size_in_use_in_bytes: {
    help: 'Total size of the underlying database logically in use in bytes.',
    value: ({ native }) => native.stats().dbSizeInUse,
  },
  etcd_debugging_mvcc_current_revision: {
    help: 'The current revision of store.',
    value: ({ native }) => native.state().revision,
  },
  etcd_debugging_mvcc_compact_revision: {
    help: 'The revision of the last compaction in store.',
    value: ({ native }) => Math.max(native.state().compactRevision, 0),
  },
  etcd_debugging_mvcc_keys_total: { help: 'Total number of keys.', value: ({ native }) => native.stats().keys },
  etcd_debugging_mvcc_watcher_total: {
    help: 'Total number of watchers.',
    value: ({ native }) => native.stats().watchers,
  },
  etcd_debugging_mvcc_slow_watcher_total: {
    help: 'Total number of unsynced slow watchers.',
    value: ({ native }) => native.stats().slowWatchers,
  },
  process_resident_memory_bytes: { help: 'Resident memory size in bytes.', value: () => process.memoryUsage.rss() },
  process_start_time_seconds: {
    help: 'Start time of the process since unix epoch in seconds.',
    value: () => Math.round(Date.now() / 1000 - process.uptime()),
  },
};

/** In Prometheus' text format. */
export function storeMetrics(store: EmbeddedStore): Promise<string> {
  const registry = new Registry();
  for (const [name, { help, value }] of Object.entries(figures)) {
    new Gauge({ name, help, registers: [registry] }).set(value(store));
  }
  const fsyncs = 'etcd_disk_wal_fsync_duration_seconds';
  publishHistogram(
    fsyncs,
    'How long writes to the log take until they are on disk.',
    () => store.thread.fsyncs.samples(fsyncs, {}),
    registry,
  );
  return registry.metrics();
}

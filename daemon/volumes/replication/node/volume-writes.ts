// What a node writes to a replicated volume's PersistentVolume.
import type { PersistentVolume } from '../../../apimachinery/types/core-v1.ts';
import { persistentvolumes } from '../../../apimachinery/types/resources.ts';
import type { ApiClient } from '../../../client/api-client.ts';
import { type CopyLocation, type Replication, replicationAnnotation } from '../rules/record.ts';
import { type CopyReport, copyReportPrefix, reportOf } from '../rules/report.ts';
import { fromServer } from './node-context.ts';

const maxProblemLength = 600;
const reportPauseMs = { change: 1000, progress: 10_000 };

const textOf = (report: CopyReport): string =>
  JSON.stringify({ ...report, problem: report.problem?.slice(0, maxProblemLength) });

async function annotate(client: ApiClient, volume: PersistentVolume, annotations: Record<string, string | null>) {
  const { name = '', resourceVersion } = volume.metadata;
  const patch = { metadata: { resourceVersion, annotations } };
  await fromServer(client.patch(persistentvolumes, { name }, patch, { type: 'merge', subresource: 'status' }));
}

/** A compare-and-swap on the version that was read. It has the report too, so that no reader finds an older one. */
export const writeRecord = (
  client: ApiClient,
  volume: PersistentVolume,
  record: Replication,
  copy: CopyLocation,
  report: CopyReport | undefined,
): Promise<void> =>
  annotate(client, volume, {
    [replicationAnnotation]: JSON.stringify(record),
    [copyReportPrefix + copy.id]: report === undefined ? null : textOf(report),
  });

export const writeReport = (
  client: ApiClient,
  volume: PersistentVolume,
  copy: CopyLocation,
  report: CopyReport,
): Promise<void> => annotate(client, volume, { [copyReportPrefix + copy.id]: textOf(report) });

/** Writes one copy's reports, when they differ from the stored one, and not too often. */
export class CopyReporter {
  readonly #client: ApiClient;
  readonly #now: () => number;
  #writtenAt = Number.NEGATIVE_INFINITY;

  constructor(client: ApiClient, now: () => number = () => performance.now()) {
    this.#client = client;
    this.#now = now;
  }

  /** Returns the milliseconds after which to try again, or infinity if the store has the report. */
  async report(volume: PersistentVolume, copy: CopyLocation, report: CopyReport): Promise<number> {
    const stored = reportOf(volume, copy);
    const isStored = (one: CopyReport): boolean => textOf(one) === textOf(stored);
    if (isStored(report)) return Number.POSITIVE_INFINITY;

    const kind = isStored({ ...report, syncedPercent: stored.syncedPercent }) ? 'progress' : 'change';
    const waitMs = this.#writtenAt + reportPauseMs[kind] - this.#now();
    if (waitMs > 0) return waitMs;

    await writeReport(this.#client, volume, copy, report);
    this.#writtenAt = this.#now();
    return Number.POSITIVE_INFINITY;
  }
}

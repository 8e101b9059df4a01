// The weekly comparison of a volume's two copies, which its primary starts.
import { type CopyReport, reportOf } from '../rules/report.ts';
import type { Findings } from './node-context.ts';

const intervalMs = 7 * 24 * 3_600_000;

const isInSync = ({ own, peer, status }: Findings): boolean =>
  own.state === 'Current' &&
  peer?.state === 'Current' &&
  status?.state.role === 'Primary' &&
  status.state.connection === 'Connected' &&
  status.state.peerDisk === 'UpToDate';

/** One for each node. A comparison reads both disks whole, so the node's volumes take turns. */
export class Verifications {
  /** The IDs of the copies that are being compared. */
  readonly #running = new Set<string>();
  readonly #results = new Map<string, NonNullable<CopyReport['verified']>>();
  readonly #now: () => number;

  constructor(now: () => number = Date.now) {
    this.#now = now;
  }

  isDue(findings: Findings): boolean {
    const { volume, record, own } = findings;
    if (this.#running.size > 0 || !isInSync(findings)) return false;

    const reported = record.copies.map((copy) => reportOf(volume, copy).verified?.at);
    const times = [volume.metadata.creationTimestamp, this.#results.get(own.id)?.at, ...reported];
    // A time far in the future is from a wrong clock, and must not put the comparison off.
    return !times.some((time) => Math.abs(this.#now() - Date.parse(time ?? '')) < intervalMs);
  }

  async start({ own, copy }: Findings): Promise<void> {
    this.#running.add(own.id);
    await copy.device.verify().catch((error: unknown) => {
      this.#running.delete(own.id);
      throw error;
    });
  }

  /**
   * A difference counts as soon as it is found, because a resync would overwrite it. Without one, a comparison that
   * has lost its connection has no result. A comparison that an earlier balsad has started counts.
   */
  observe(findings: Findings): void {
    const { own, peer, status } = findings;
    if (peer?.state !== 'Current') this.#results.delete(own.id);
    if (status === undefined || !isInSync(findings)) return void this.#running.delete(own.id);

    const result = { at: new Date(this.#now()).toISOString(), differingBytes: status.outOfSyncBytes };
    if (status.verifiedPercent === undefined) {
      if (this.#running.delete(own.id)) this.#results.set(own.id, result);
      return;
    }
    this.#running.add(own.id);
    if (result.differingBytes > 0 && !this.#results.get(own.id)?.differingBytes) this.#results.set(own.id, result);
  }

  /** A result ends with its pair of copies. A difference also ends with a resync, and the copies are then compared again. */
  resultOf({ volume, own, peer }: Findings): CopyReport['verified'] {
    const result = this.#results.get(own.id) ?? reportOf(volume, own).verified;
    const isResynced = result?.differingBytes !== 0 && [own.state, peer?.state].includes('Syncing');
    return peer === undefined || peer.state === 'New' || isResynced ? undefined : result;
  }

  forget(copyId: string): void {
    this.#running.delete(copyId);
    this.#results.delete(copyId);
  }
}

import type { PathState, Unreachable } from '../node-loss/rules/reachability.ts';
import type { NodeView } from './address-claim.ts';
import { holdSeconds } from './address-holder.ts';
import type { ReportOrReason } from './announcer-reports.ts';

/** A move breaks connections, so an heir waits beyond the suspicion until a link's drop of 2 s is ruled out. */
const takeoverDelayMs = 1150;
/** With the judge's own delay, nine seconds. The judge's `lost` would not do: it also needs a gateway that answers. */
const longSilenceMs = 7800;
/** After a mere cut, a node's pods answer as soon as its machine does. */
const rebootedAfterMs = 5000;
/** A node whose balsad is down does not stay Ready for so long. */
const closedPortAfterMs = 60_000;

type Findings = Pick<NodeView, 'machine' | 'mayHaveRebooted' | 'mayHaveLostAddresses'>;

/** What the announcer remembers of a node while it follows that node. */
export class PeerHistory {
  readonly #followedAt: number;
  #silence: { since: number; endedAt?: number; wasReboot?: boolean } | undefined;
  #hasReported = false;

  constructor(now: number) {
    this.#followedAt = now;
  }

  note(machine: PathState, verdict: Unreachable | undefined, now: number): Findings {
    const wasSilent = this.#silence !== undefined && this.#silence.endedAt === undefined;
    if (machine === 'silent' && !wasSilent) this.#silence = { since: now };
    const silence = this.#silence;
    if (silence === undefined) return { machine, mayHaveRebooted: false, mayHaveLostAddresses: true };

    const isReturning = machine !== 'silent' && verdict !== undefined;
    if (machine !== 'silent') silence.endedAt ??= now;
    silence.wasReboot ||= isReturning && now - (silence.endedAt ?? now) > rebootedAfterMs;
    return {
      machine: machine === 'silent' && now - silence.since < takeoverDelayMs ? 'unknown' : machine,
      mayHaveRebooted: isReturning && verdict.part === 'machine',
      mayHaveLostAddresses: isReturning || silence.wasReboot || now - silence.since > holdSeconds * 1000,
    };
  }

  isLongSilent(now: number): boolean {
    const silence = this.#silence;
    return silence !== undefined && silence.endedAt === undefined && now - silence.since >= longSilenceMs;
  }

  /** Tells a health port that is closed for good, as by a rejecting firewall, from that of a stopped balsad. */
  interpret(report: ReportOrReason, now: number): ReportOrReason {
    this.#hasReported ||= typeof report === 'object';
    const isClosed = !this.#hasReported && this.#silence === undefined && now - this.#followedAt > closedPortAfterMs;
    return report === 'down' && isClosed ? 'none' : report;
  }
}

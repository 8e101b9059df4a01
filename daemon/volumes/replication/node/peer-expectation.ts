// The arbiter's hint `isPeerExpected`. Each invitation costs two writes to the store, so a peer that is dead, cut off
// or broken must not be invited again and again.
import { backoffMs } from '../../../lib/backoff.ts';
import type { CopyState } from '../rules/record.ts';

/** How long an invited peer has to connect. Writes go on meanwhile. */
const connectWithinMs = 30_000;
const invitationBackoff = { initialMs: 2000, maxMs: 300_000 };
/** A peer that has stayed current for this long begins anew. */
const provenAfterMs = 20_000;

export class PeerExpectation {
  readonly #now: () => number;
  #peer: { readonly id: string; readonly state: CopyState } | undefined;
  #since = 0;
  #invitations = 0;
  #isListening = false;

  constructor(now: () => number = () => performance.now()) {
    this.#now = now;
  }

  /** Takes note of the peer's state in the record. */
  observe(peer: { readonly id: string; readonly state: CopyState } | undefined): void {
    const before = this.#peer;
    if (peer?.id === before?.id && peer?.state === before?.state) return;

    const hasProvenItself = before?.state === 'Current' && this.#elapsedMs() >= provenAfterMs;
    if (hasProvenItself || peer?.id !== before?.id) this.#invitations = 0;
    if (peer?.state === 'Syncing') this.#invitations++;
    this.#peer = peer;
    this.#since = this.#now();
    this.#isListening = false;
  }

  /** Whether to try the peer's port now. */
  get wantsProbe(): boolean {
    const pauseMs = this.#invitations === 0 ? 0 : backoffMs(this.#invitations - 1, invitationBackoff);
    return this.#peer?.state === 'Outdated' && this.#elapsedMs() >= pauseMs;
  }

  /** An outdated copy listens on the volume's port as soon as its node has attached it. */
  onProbe(isListening: boolean): void {
    this.#isListening = isListening && this.wantsProbe;
  }

  get isExpected(): boolean {
    return this.#peer?.state === 'Syncing' ? this.#elapsedMs() < connectWithinMs : this.#isListening;
  }

  #elapsedMs(): number {
    return this.#now() - this.#since;
  }
}

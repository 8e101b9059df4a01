import { certificateEvents, certManagerAnnotationOf, isIssuedByCertManager } from '../apimachinery/balsa/acme.ts';
import { causeDetails } from '../apimachinery/balsa/event-cause.ts';
import { splitKey } from '../apimachinery/object-key.ts';
import type { Secret } from '../apimachinery/types/core-v1.ts';
import type { EventRecorder } from '../client/event-recorder.ts';
import type { Owner } from '../haproxy/routing.ts';
import type { Clock } from '../lib/clock.ts';
import type { Logger } from '../lib/logger.ts';
import type { Outcome } from './issuer.ts';
import type { CertificateRequest } from './requests.ts';

/** Events expire after an hour, and a back-off may last for days. */
export const repeatWarningsMs = 20 * 60_000;

function outcomeFor(owner: Owner, refusal: string | undefined, shared: Outcome | undefined): Outcome | undefined {
  const annotation = certManagerAnnotationOf(owner);
  if (annotation !== undefined) {
    const message = `it is left to cert-manager: remove the annotation ${annotation} to have Balsa issue it`;
    return { reason: 'CertificateNotManaged', message };
  }
  if (refusal === undefined || (shared !== undefined && certificateEvents[shared.reason] === 'Warning')) return shared;
  return { reason: 'CertificateRefused', message: refusal };
}

/** Tells each Ingress and Gateway the state of its Secrets, when that changes and while it is a warning. */
export class CertificateEvents {
  readonly #recorder: EventRecorder;
  readonly #clock: Clock;
  readonly #logger: Logger;
  readonly #secret: (key: string) => Secret | undefined;
  /** By Secret, then by owner and message: when it was recorded. */
  readonly #told = new Map<string, Map<string, number>>();

  constructor(recorder: EventRecorder, clock: Clock, logger: Logger, secret: (key: string) => Secret | undefined) {
    this.#recorder = recorder;
    this.#clock = clock;
    this.#logger = logger;
    this.#secret = secret;
  }

  report(key: string, request: CertificateRequest | undefined, shared?: Outcome): void {
    const now = this.#clock.elapsed();
    const told = new Map<string, number>();
    for (const [owner, refusal] of request?.owners ?? []) {
      // Many charts set both annotations.
      if (certManagerAnnotationOf(owner) && isIssuedByCertManager(this.#secret(key))) continue;
      const outcome = outcomeFor(owner, refusal, shared);
      if (outcome === undefined) continue;
      const { reason, message, cause } = outcome;
      const type = certificateEvents[reason];
      const id = `${owner.metadata?.uid} ${message}`;
      const last = this.#told.get(key)?.get(id);
      const isDue = last === undefined || (type === 'Warning' && now - last >= repeatWarningsMs);
      const related = { apiVersion: 'v1', kind: 'Secret', ...splitKey(key) };
      const subject = related.name === '' ? 'no secret' : `secret ${related.name}`;
      if (isDue)
        this.#recorder.event(owner, type, reason, `${subject}: ${message}`, { related, ...causeDetails(cause) });
      if (last === undefined && reason === 'CertificateFailed')
        this.#logger.warn({ secret: key, err: message }, 'cannot issue a certificate');
      told.set(id, isDue ? now : last);
    }
    if (told.size === 0) this.#told.delete(key);
    else this.#told.set(key, told);
  }
}

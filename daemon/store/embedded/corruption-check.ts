import type { HashAnswer } from '../../../proto/generated/raft/messages.ts';
import type { Logger } from '../../lib/logger.ts';
import { every, type Periodic } from '../../lib/periodic.ts';

export interface CorruptionCheckOptions {
  /** Milliseconds. */
  readonly interval: number;
  readonly self: number;
  others(): readonly number[];
  leads(): boolean;
  revision(): number;
  /** Fails when the member cannot be asked, or does not have that revision yet or any more. */
  hashOf(member: number, revision: number): Promise<HashAnswer>;
  /** From then on the cluster takes no writes, until somebody has looked. */
  raiseAlarm(member: number): void;
  readonly logger: Logger;
}

/**
 * Now and then the leader compares what the members hold, as etcd does with `--experimental-corrupt-check-time`. All apply the same
 * log, so at one revision all must have the same checksum; who differs from the majority holds something wrong.
 */
export class CorruptionCheck {
  readonly #options: CorruptionCheckOptions;
  readonly #timer: Periodic;

  constructor(options: CorruptionCheckOptions) {
    this.#options = options;
    const { interval, leads, logger } = options;
    this.#timer = every(interval, { logger }, async () => {
      if (leads()) await this.check().catch((err: unknown) => logger.warn({ err }, 'corruption check failed to run'));
    });
  }

  stop(): void {
    void this.#timer.stop();
  }

  /** Raises the alarm for every member that differs; 0 stands for nobody in particular when there is no majority. */
  async check(): Promise<void> {
    const { self, others, hashOf, logger, raiseAlarm, revision } = this.#options;
    const at = revision();
    const own = await hashOf(self, at);
    const hashes = new Map([[self, own.hash]]);
    await Promise.all(
      others().map(async (member) => {
        try {
          const { hash, compactRevision } = await hashOf(member, at);
          // One of the two has compacted its history meanwhile: they are compared the next time.
          if (compactRevision === own.compactRevision) hashes.set(member, hash);
        } catch (error) {
          logger.debug({ err: error, member }, 'corruption check skipped a member');
        }
      }),
    );
    for (const member of whoDiffers(hashes)) {
      logger.error(
        { member, revision: at, hashes: Object.fromEntries(hashes) },
        "data corruption: a member's hash differs from the others",
      );
      raiseAlarm(member);
    }
  }
}

/** The members whose checksum is not the majority's; 0 when there are several and none has a majority. */
export function whoDiffers(hashes: ReadonlyMap<number, number>): number[] {
  const counts = new Map<number, number>();
  for (const hash of hashes.values()) counts.set(hash, (counts.get(hash) ?? 0) + 1);
  if (counts.size <= 1) return [];
  const [right] = [...counts].find(([, count]) => count * 2 > hashes.size) ?? [];
  if (right === undefined) return [0];
  return [...hashes].flatMap(([member, hash]) => (hash === right ? [] : [member]));
}

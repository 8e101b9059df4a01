import { readFileSync } from 'node:fs';
import type { Claim, Device } from '../../../proto/generated/dra/v1/api.ts';
import type { Logger } from '../../lib/logger.ts';
import { isDiskFull, replaceFile } from '../../lib/replace-file.ts';

export interface PreparedDevice extends Device {
  readonly driver: string;
}

/** A ResourceClaim that drivers have been asked to prepare, and must be asked to unprepare. */
export interface PreparedClaim {
  readonly claim: Claim;
  readonly podUids: readonly string[];
  /** The allocation's results, as the claim had them. */
  readonly allocated: readonly {
    readonly driver: string;
    readonly id: string;
    readonly isExclusive: boolean;
    readonly skipNodeOperations?: readonly string[];
  }[];
  /** Absent until all drivers have answered. */
  readonly devices?: readonly PreparedDevice[] | undefined;
}

/** The prepared claims of the node. They are kept in a file, because containers use them while the daemon restarts. */
export class PreparedClaims {
  readonly #file: string;
  #all: readonly PreparedClaim[] = [];

  constructor(file: string, logger: Logger) {
    this.#file = file;
    try {
      const { claims } = JSON.parse(readFileSync(file, 'utf8'));
      if (!Array.isArray(claims)) throw new Error('it has no list of claims');
      this.#all = claims;
    } catch (err) {
      // Claims are prepared again when they are needed, and pods without claims must not suffer.
      if ((err as NodeJS.ErrnoException).code !== 'ENOENT')
        logger.error(
          { err, file },
          'cannot read which ResourceClaims are prepared; drivers may not be asked to unprepare them',
        );
    }
  }

  get all(): readonly PreparedClaim[] {
    return this.#all;
  }

  get(uid: string): PreparedClaim | undefined {
    return this.#all.find(({ claim }) => claim.uid === uid);
  }

  /** Throws, and changes nothing, unless it is on disk. */
  set(prepared: PreparedClaim): void {
    const all = [...this.#all.filter(({ claim }) => claim.uid !== prepared.claim.uid), prepared];
    this.#write(all);
    this.#all = all;
  }

  /** Takes a pod off a claim, and forgets a claim that has no pod left. Works on a full disk. */
  removePod(claimUid: string, podUid: string): void {
    this.#all = this.#all
      .map((one) =>
        one.claim.uid === claimUid ? { ...one, podUids: one.podUids.filter((uid) => uid !== podUid) } : one,
      )
      .filter(({ podUids }) => podUids.length > 0);
    try {
      this.#write(this.#all);
    } catch (error) {
      // A claim that stays in the file is released again after a restart.
      if (!isDiskFull(error)) throw error;
    }
  }

  #write(claims: readonly PreparedClaim[]): void {
    replaceFile(this.#file, JSON.stringify({ format: 1, claims }), 0o600);
  }
}

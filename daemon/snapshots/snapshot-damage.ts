// Finds stored snapshots that are damaged, before a restore needs them.
import { createHash } from 'node:crypto';
import { createReadStream, statSync } from 'node:fs';
import { join } from 'node:path';
import { errorMessage } from '../lib/errors.ts';
import { Mutex } from '../lib/mutex.ts';
import { hasSnapshotSize } from '../store/snapshot/snapshot-file.ts';
import { byAge, type SnapshotFile, snapshotsIn } from './snapshot-directory.ts';

const checksumBytes = 32;
/** How long a listing waits for snapshots to be read. The reading goes on, and `balsactl status` has its result. */
export const listingWaitMs = 5000;

export interface StoredSnapshot {
  readonly path: string;
  readonly size: number;
  /** Changes when the snapshot is written to. */
  readonly version: string;
  read(): AsyncIterable<Uint8Array>;
}

export const storedFile = ({ path, size }: SnapshotFile, signal?: AbortSignal): StoredSnapshot => ({
  path,
  size,
  version: `${size} ${statSync(path, { throwIfNoEntry: false })?.ctimeMs}`,
  read: () => createReadStream(path, { signal }),
});

/** A snapshot ends with the SHA-256 of what precedes it. Rejects if a failed read says nothing about the snapshot. */
async function findDamage({ size, read }: StoredSnapshot): Promise<string | undefined> {
  if (!hasSnapshotSize(size)) return 'it is incomplete';

  const hash = createHash('sha256');
  let tail = Buffer.alloc(0);
  try {
    for await (const chunk of read()) {
      const bytes = Buffer.concat([tail, chunk]);
      hash.update(bytes.subarray(0, -checksumBytes));
      tail = bytes.subarray(-checksumBytes);
    }
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'EIO') return 'its disk cannot read it';
    throw error;
  }
  return hash.digest().equals(tail) ? undefined : 'its checksum does not match';
}

interface Finding {
  readonly version: string;
  readonly checkedAt: number;
  readonly damage?: string | undefined;
  /** Why the snapshot could not be read. It may still be intact. */
  readonly failure?: string;
}

const retryMs = 600_000;

/** The state of the snapshots in one place. Each is read when it is new or has changed, and again after `recheckMs`. */
export class SnapshotChecks {
  readonly #findings = new Map<string, Finding>();
  readonly #oneAtATime = new Mutex();
  readonly #recheckMs: number;
  readonly #now: () => Date;

  constructor(recheckMs: number, now: () => Date) {
    this.#recheckMs = recheckMs;
    this.#now = now;
  }

  /** Reads those of the snapshots that are due, and forgets all snapshots that are not given. */
  update(snapshots: readonly StoredSnapshot[]): Promise<void> {
    return this.#oneAtATime.run(async () => {
      const paths = new Set(snapshots.map(({ path }) => path));
      for (const path of this.#findings.keys()) if (!paths.has(path)) this.#findings.delete(path);

      for (const snapshot of snapshots) if (this.#isDue(snapshot)) await this.#check(snapshot);
    });
  }

  /** Records a snapshot that the caller has just read back. */
  markIntact({ path, version }: StoredSnapshot): void {
    this.#findings.set(path, { version, checkedAt: this.#now().getTime() });
  }

  damageOf(path: string): string | undefined {
    return this.#findings.get(path)?.damage;
  }

  /** True if the snapshot is damaged, or could not be read. */
  isInDoubt(path: string): boolean {
    const finding = this.#findings.get(path);
    return (finding?.damage ?? finding?.failure) !== undefined;
  }

  /** For `balsactl status`. */
  problem(): string | undefined {
    const [first, ...others] = [...this.#findings].filter(([path]) => this.isInDoubt(path));
    if (first === undefined) return undefined;

    const [path, { damage, failure }] = first;
    const subject = `the snapshot ${path}${others.length === 0 ? '' : ` (and ${others.length} more)`}`;
    if (damage === undefined) return `${subject} cannot be verified: ${failure}`;
    return `${subject} is damaged and cannot be restored: ${damage}. Check its storage, and delete the snapshot`;
  }

  #isDue({ path, version }: StoredSnapshot): boolean {
    const finding = this.#findings.get(path);
    if (finding?.version !== version) return true;
    const ageMs = Math.abs(this.#now().getTime() - finding.checkedAt);
    return ageMs >= (finding.failure === undefined ? this.#recheckMs : retryMs);
  }

  async #check(snapshot: StoredSnapshot): Promise<void> {
    const checked = { version: snapshot.version, checkedAt: this.#now().getTime() };
    try {
      this.#findings.set(snapshot.path, { ...checked, damage: await findDamage(snapshot) });
    } catch (error) {
      // Retention may have removed the file meanwhile.
      if ((error as NodeJS.ErrnoException).code === 'ENOENT') return;
      this.#findings.set(snapshot.path, { ...checked, failure: errorMessage(error) });
    }
  }
}

/** Sentences to append to the advice to restore: which snapshot in the data directory can be restored. May be empty. */
export async function intactSnapshotHint(dataDir: string): Promise<string> {
  let hint = '';
  try {
    for (const file of byAge(snapshotsIn(join(dataDir, 'snapshots')), new Date()).toReversed()) {
      const damage = await findDamage(storedFile(file)).catch(errorMessage);
      if (damage === undefined) return `${hint}. The newest intact snapshot here is ${file.path}`;
      hint ||= '. The newest snapshot here is damaged';
    }
  } catch (error) {
    return `. The snapshots here cannot be listed: ${errorMessage(error)}`;
  }
  return hint && '. All snapshots here are damaged: use one from another server, a bucket or the backup repository';
}

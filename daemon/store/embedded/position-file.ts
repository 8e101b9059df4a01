// Records the Raft term and commit index in a file outside the store's directory, to detect that the
// whole store was replaced by an older copy. The file is written after the Raft log and is never
// fsynced, so it may be behind the log but is never ahead of it.
import { constants, existsSync, readFileSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { setTimeout as delay } from 'node:timers/promises';
import type { Logger } from '../../lib/logger.ts';
import { isDiskFull } from '../../lib/replace-file.ts';

export const positionFileName = 'store-position';
const minIntervalMs = 200;
/** Each write costs an idle node's disk three blocks, so the file may fall this far behind while the term stays the same. */
const maxLag = { entries: 16, ms: 240_000 };

export interface Position {
  readonly term: number;
  readonly commit: number;
}

interface MemberIds {
  readonly clusterId: bigint | string;
  readonly memberId: number;
}

/**
 * The line is written twice, so that a reader can detect damage by comparing the copies. The text has a fixed length,
 * so that the file can be overwritten in place even on a full disk.
 */
const textOf = ({ clusterId, memberId }: MemberIds, { term, commit }: Position): string =>
  `${`${clusterId} ${memberId} ${term} ${commit}`.padEnd(79)}\n`.repeat(2);

/** Undefined if the file is missing, damaged, or from before a restore or a rejoin. */
export function readPosition(file: string, member: MemberIds): Position | undefined {
  const text = existsSync(file) ? readFileSync(file, 'utf8') : '';
  const [, , term = 0, commit = 0] = text.split(/\s+/).map(Number);
  return text === textOf(member, { term, commit }) ? { term, commit } : undefined;
}

/** Records positions in the background. */
export class PositionWriter {
  readonly #write: (position: Position) => Promise<void>;
  #newest: Position | undefined;
  #written: (Position & { readonly at: number }) | undefined;
  #writing: Promise<void> | undefined;

  constructor(file: string, member: MemberIds, logger: Logger) {
    const options = { flag: constants.O_WRONLY | constants.O_CREAT, mode: 0o600 };
    this.#write = (position) =>
      writeFile(file, textOf(member, position), options).catch((err: unknown) =>
        logger[isDiskFull(err) ? 'debug' : 'warn']({ err }, `cannot write ${file}`),
      );
  }

  record(position: Position): void {
    this.#newest = position;
    if (this.#isDue) this.#writing ??= this.#writeWhileDue();
  }

  async stop(): Promise<void> {
    await this.#writing;
    if (this.#newest !== undefined) await this.#write(this.#newest);
  }

  get #isDue(): boolean {
    const [newest, written] = [this.#newest!, this.#written];
    if (written?.term !== newest.term) return true;
    const entries = newest.commit - written.commit;
    return entries >= maxLag.entries || (entries > 0 && performance.now() - written.at >= maxLag.ms);
  }

  async #writeWhileDue(): Promise<void> {
    while (this.#isDue) {
      this.#written = { ...this.#newest!, at: performance.now() };
      await this.#write(this.#written);
      await delay(minIntervalMs);
    }
    this.#writing = undefined;
  }
}

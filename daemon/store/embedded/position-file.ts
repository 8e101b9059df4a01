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

/** Returns a function that records a position in the background. */
export function positionWriter(file: string, member: MemberIds, logger: Logger): (position: Position) => void {
  const options = { flag: constants.O_WRONLY | constants.O_CREAT, mode: 0o600 };
  let newest: Position | undefined;
  const writeNewest = async (): Promise<void> => {
    for (let written: Position | undefined; written !== newest; await delay(minIntervalMs, undefined, { ref: false })) {
      written = newest!;
      await writeFile(file, textOf(member, written), options).catch((err: unknown) =>
        logger[isDiskFull(err) ? 'debug' : 'warn']({ err }, `cannot write ${file}`),
      );
    }
    newest = undefined;
  };
  return (position) => {
    const isWriting = newest !== undefined;
    newest = position;
    if (!isWriting) void writeNewest();
  };
}

import { closeSync, openSync, readdirSync, readFileSync, readSync, statSync, writeSync } from 'node:fs';
import { join } from 'node:path';
import { openStore } from '../../../daemon/store/embedded/native.ts';

export function flipBit(path: string, at: number): void {
  const file = openSync(path, 'r+');
  const byte = Buffer.alloc(1);
  readSync(file, byte, 0, 1, at);
  writeSync(file, Buffer.of(byte[0]! ^ 0x10), 0, 1, at);
  closeSync(file);
}

/** The files of a store with that extension, the largest first: `.log` is the write-ahead log, `.sst` a table. */
function files(dataDir: string, extension: string): string[] {
  return readdirSync(join(dataDir, 'db'), { recursive: true, encoding: 'utf8' })
    .filter((name) => name.endsWith(extension))
    .map((name) => join(dataDir, 'db', name))
    .sort((a, b) => statSync(b).size - statSync(a).size);
}

export const largest = (dataDir: string, extension: '.log' | '.sst'): string => files(dataDir, extension)[0]!;
export const tables = (dataDir: string): string[] => files(dataDir, '.sst');

/** An offset in the first data block of any table: its oldest records. */
export const inFirstBlock = 10;

/** Opens and closes the store of a killed member: its log goes into tables, and no table is left that a start would delete unread. */
export const recover = (dataDir: string): void => openStore(join(dataDir, 'db')).close();

/** The middle of a write-ahead log's records. Zeros may follow them. */
export const middleOfRecords = (path: string): number => readFileSync(path).findLastIndex(Boolean) >> 1;

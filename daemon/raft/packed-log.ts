import type { DiskEntry } from './disk-log.ts';

/**
 * Log entries one after the other in one buffer, as members send them and as they cross to the native store, whose side of it
 * is `native/store/raft_log.h`.
 */
const logEntryHeader = 24;

export function packLog(entries: readonly DiskEntry[]): Buffer {
  let size = 0;
  for (const entry of entries) size += logEntryHeader + entry.data.length;
  const packed = Buffer.allocUnsafe(size);
  let at = 0;
  for (const entry of entries) {
    packed.writeDoubleLE(entry.index, at);
    packed.writeDoubleLE(entry.term, at + 8);
    packed.writeUInt32LE(entry.data.length, at + 16);
    packed.writeUInt32LE(entry.type, at + 20);
    packed.set(entry.data, at + logEntryHeader);
    at += logEntryHeader + entry.data.length;
  }
  return packed;
}

export function decodeLog(buffer: ArrayBuffer): DiskEntry[] {
  const packed = Buffer.from(buffer);
  const entries: DiskEntry[] = [];
  for (let at = 0; at < packed.length;) {
    const length = packed.readUInt32LE(at + 16);
    entries.push({
      index: packed.readDoubleLE(at),
      term: packed.readDoubleLE(at + 8),
      type: packed.readUInt32LE(at + 20),
      data: packed.subarray(at + logEntryHeader, at + logEntryHeader + length),
    });
    at += logEntryHeader + length;
  }
  return entries;
}

// containerd maps its bbolt databases into memory. If one is cut short, it crashes with a trace that need not name bbolt.
import { closeSync, fstatSync, openSync, readSync } from 'node:fs';
import { join } from 'node:path';

const databases = ['io.containerd.metadata.v1.bolt/meta.db', 'io.containerd.snapshotter.v1.overlayfs/metadata.db'];
/** The layout of a bbolt file's first page. */
const header = { bytes: 64, pageSizeAt: 24, pageCountAt: 56 };

function isCutShort(file: string): boolean {
  let descriptor: number | undefined;
  try {
    descriptor = openSync(file, 'r');
    const start = Buffer.alloc(header.bytes);
    readSync(descriptor, start);
    const usedBytes = start.readUInt32LE(header.pageSizeAt) * Number(start.readBigUInt64LE(header.pageCountAt));
    return fstatSync(descriptor).size < usedBytes;
  } catch {
    return false; // containerd creates a missing file, and its own error names one that cannot be read.
  } finally {
    if (descriptor !== undefined) closeSync(descriptor);
  }
}

/** Names a database in containerd's `root` that is shorter than its header says. */
export const findCutDatabase = (root: string): string | undefined =>
  databases.find((name) => isCutShort(join(root, name)));

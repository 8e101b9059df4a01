// The limit on each process's open files. The kernel counts no refusal, so it shows only while the process lives.
import { readdir, readFile, stat } from 'node:fs/promises';
import type { Diagnosis } from '../../../apimachinery/balsa/pod-diagnosis.ts';

const maxProcesses = 16;
/** The largest table of descriptors that is listed, on a kernel that does not count them. */
const maxListed = 65_536;

/** None of these files waits for the process, which may be stuck in a share that hangs. */
async function filesOf(directory: string): Promise<{ readonly open: number; readonly limit: number } | undefined> {
  const limit = Number(/^Max open files +(\d+)/m.exec(await readFile(`${directory}/limits`, 'utf8'))?.[1]);
  // Since Linux 6.2, the size of this directory is the number of open files.
  const { size } = await stat(`${directory}/fd`);
  if (size > 0) return { open: size, limit };

  const slots = Number(/^FDSize:\s+(\d+)/m.exec(await readFile(`${directory}/status`, 'utf8'))?.[1]);
  return slots >= limit && slots <= maxListed ? { open: (await readdir(`${directory}/fd`)).length, limit } : undefined;
}

function ifOutOfSight(error: NodeJS.ErrnoException): undefined {
  if (['ENOENT', 'ESRCH', 'EACCES'].includes(error.code ?? '')) return undefined;
  throw error;
}

export async function diagnoseOpenFiles(processIds: readonly string[]): Promise<Diagnosis | undefined> {
  for (const id of processIds.slice(0, maxProcesses)) {
    const files = await filesOf(`/proc/${id}`).catch(ifOutOfSight);
    // A sandboxed helper sets its own limit to almost nothing, so that it can open no more.
    if (files === undefined || !(files.limit >= 16) || files.open < 0.98 * files.limit - 1) continue;
    return {
      reason: 'OpenFileLimitReached',
      field: 'command',
      finding: `a process has ${files.open} files and sockets open, and its limit is ${files.limit}`,
      remedy: 'look for a leak of files or connections, or raise the limit with ulimit -n before the program starts',
    };
  }
  return undefined;
}

// The memory of each balsad and its children.
import { readdirSync, writeFileSync } from 'node:fs';
import { basename } from 'node:path';
import { commandLineOf } from '../../../daemon/lib/processes.ts';
import { procFile } from '../../bench/common/processes.ts';
import { unlessGone } from '../../harness/files.ts';
import type { TestNode } from '../../harness/test-node.ts';
import type { Findings } from './findings.ts';

/** The size of sparse files and endless bodies. A process that holds one whole grows by more than `maxGrowthMiB`. */
export const hugeMiB = 400;
/** For one process in one step. A heap that fills up between two collections stays below this. */
const maxGrowthMiB = 300;
/** For one process at any time, which catches slow growth. */
const maxSizeMiB = 1024;

const childrenOf = (pid: number): number[] =>
  (unlessGone(() => readdirSync(`/proc/${pid}/task`)) ?? [])
    .flatMap((task) => (procFile(pid, `task/${task}/children`) ?? '').split(' '))
    .filter(Boolean)
    .map(Number);

const statusMiB = (pid: number, field: RegExp): number =>
  Math.round(Number(field.exec(procFile(pid, 'status') ?? '')?.[1] ?? 0) / 1024);

export const peakMiB = (pid: number): number => statusMiB(pid, /^VmHWM:\s+(\d+)/m);
export const sizeMiB = (pid: number): number => statusMiB(pid, /^RssAnon:\s+(\d+)/m);

/** Follows the peaks from now on. The returned function ends that, and reports the processes that have grown too much. */
export function followMemory(nodes: readonly TestNode[], findings: Findings): (evidence: unknown) => void {
  const processes = new Map<number, { name: string; from: number; peak: number }>();
  const sample = (isFirst: boolean): void => {
    for (const node of nodes)
      for (const pid of [node.pid, ...childrenOf(node.pid)]) {
        // This sets the peak to the present size.
        if (isFirst) unlessGone(() => writeFileSync(`/proc/${pid}/clear_refs`, '5'));
        const peak = peakMiB(pid);
        const name = pid === node.pid ? 'balsad' : basename(commandLineOf(pid)[0] ?? '');
        const known = processes.get(pid) ?? { name, from: isFirst ? peak : 0, peak };
        // Between fork and exec, a child has its parent's size.
        const isFork = pid !== node.pid && commandLineOf(pid).join() === commandLineOf(node.pid).join();
        if (!isFork && name !== '') processes.set(pid, { ...known, peak: Math.max(known.peak, peak) });
      }
  };
  sample(true);
  const timer = setInterval(() => sample(false), 500);
  return (evidence) => {
    clearInterval(timer);
    sample(false);
    for (const { name, from, peak } of processes.values())
      if (peak - from > maxGrowthMiB || (peak > maxSizeMiB && from <= maxSizeMiB))
        findings.add('memory grew', `${name}, during ${findings.step.activity}`, {
          fromMiB: from,
          toMiB: peak,
          evidence,
        });
  };
}

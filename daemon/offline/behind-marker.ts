import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

/*
 * A file in the run directory says that the node has acted on changes that its checkpoint lacks. Starting from the checkpoint would
 * then replace newer kernel rules with older ones. A reboot voids the marker, along with those rules.
 */

const markerOf = (runDir: string): string => join(runDir, 'checkpoint-behind');
const bootId = (): string => readFileSync('/proc/sys/kernel/random/boot_id', 'utf8');

export const markBehind = (runDir: string): void => writeFileSync(markerOf(runDir), bootId());
export const markCurrent = (runDir: string): void => rmSync(markerOf(runDir), { force: true });
export const isBehind = (runDir: string): boolean =>
  existsSync(markerOf(runDir)) && readFileSync(markerOf(runDir), 'utf8') === bootId();

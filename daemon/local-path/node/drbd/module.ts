import { argv } from '../../../lib/argv.ts';
import { runTethered } from './programs.ts';
import { isModuleLoaded } from './status.ts';

export async function loadModule(signal?: AbortSignal): Promise<void> {
  // minor_count limits no devices. The module sets 1 MiB of memory aside for each, and 32 MiB by default.
  if (!isModuleLoaded()) await runTethered('modprobe', argv`drbd minor_count=8`, signal);
}

// The backup file's `env` may have been copied from a script of the user's. Some
// of restic's variables would change what Balsa's commands see, or make them fail.
import { totalmem } from 'node:os';
import { smallHostBytes } from '../../../lib/small-host.ts';

/** As restic's manual advises for little memory: fewer workers with their buffers, and earlier garbage collections. */
const smallHostVariables = { GOMAXPROCS: '1', GOGC: '20' };

/**
 * These commands derive several keys, each with 32 MiB. With the limit, Go frees one before it takes the next: 37 MiB instead of 69.
 * A command that holds a repository's index could spend up to half of its time collecting garbage.
 */
const keyCommands = ['init', 'key'];
const smallHostKeyVariables = { GOMEMLIMIT: '40MiB' };

/** The first row that matches a variable names the only commands that get it. */
const limitedVariables: readonly { name: RegExp; commands: readonly string[] }[] = [
  // This names the host of a new snapshot. Other commands would see only that host's snapshots.
  { name: /^RESTIC_HOST$/, commands: ['backup'] },
  // Balsa sets these two for `copy`. `init` refuses to run with a second repository.
  { name: /^RESTIC_FROM_(REPOSITORY|PASSWORD)$/, commands: ['copy'] },
  { name: /^RESTIC_(FROM_.*|.*2)$/, commands: [] },
];

/** Returns the variables of `env` that restic's `command` gets. */
export function variablesFor(
  command: string,
  env: Readonly<Record<string, string>>,
  hostBytes = totalmem(),
): Record<string, string> {
  const passed = Object.entries(env).filter(([variable]) => {
    const limit = limitedVariables.find(({ name }) => name.test(variable));
    return limit === undefined || limit.commands.includes(command);
  });
  const isSmallHost = hostBytes <= smallHostBytes;
  // A backup that reports no progress counts as stalled.
  return {
    ...(isSmallHost && smallHostVariables),
    ...(isSmallHost && keyCommands.includes(command) && smallHostKeyVariables),
    ...Object.fromEntries(passed),
    RESTIC_PROGRESS_FPS: '2',
  };
}

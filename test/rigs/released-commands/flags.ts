// The commands and flags of a build. `--flag=*` takes any value.
import { spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { transformSync } from 'esbuild';
import type { Programs } from '../../harness/test-node.ts';
import type { Facts } from './facts.ts';

const inheritedFlags = (flags: Facts, command: string): string[] =>
  Object.entries(flags).flatMap(([parent, own]) => (command.startsWith(`${parent} `) ? own : []));

/** Lists each command with the flags that its parents lack. */
export function flagsOf({ balsactl, balsad }: Programs): Facts {
  const { code } = transformSync(readFileSync(new URL('print-flags.ts', import.meta.url), 'utf8'), { loader: 'ts' });
  const preload = `--import=data:text/javascript,${encodeURIComponent(code)}`;
  const flags: Facts = {};
  for (const [node = '', ...args] of [balsactl, balsad]) {
    const { output, stderr } = spawnSync(node, [preload, args.at(-1)!, '--help'], {
      stdio: ['ignore', 'ignore', 'pipe', 'pipe'],
      encoding: 'utf8',
    });
    if (!output[3]) throw new Error(`${args.at(-1)} listed no commands: ${stderr}`);
    for (const [command, own] of Object.entries(JSON.parse(output[3]) as Facts)) {
      const inherited = inheritedFlags(flags, command);
      flags[command] = own.filter((flag) => !inherited.includes(flag));
    }
  }
  return flags;
}

/** Returns the recorded commands and flags that `found` does not take. */
export function lostFlags(recorded: Facts, found: Facts): string[] {
  return Object.entries(recorded).flatMap(([command, flags]) => {
    if (found[command] === undefined) return command;
    const taken = new Set([...found[command], ...inheritedFlags(found, command)]);
    const isTaken = (flag: string): boolean => taken.has(flag) || taken.has(flag.replace(/=.*/, '=*'));
    return flags.filter((flag) => !isTaken(flag)).map((flag) => `${command} ${flag}`);
  });
}

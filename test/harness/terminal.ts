import { shellQuote } from '../../daemon/lib/shell-quote.ts';

export type Command = [program: string, args: string[]];

/** Wraps a command so that it reads its input from a terminal, where it can ask a question. Its output stays as it is. */
export function onTerminal(program: string, args: readonly string[]): Command {
  // In a session of its own, what the command leaves in the background gets no SIGHUP when the terminal closes.
  const line = `exec setsid -w ${[program, ...args].map(shellQuote).join(' ')} >&3 2>&4 3>&- 4>&-`;
  return ['/bin/sh', ['-c', 'SHELL=/bin/sh exec script -qec "$0" /dev/null 3>&1 4>&2 >/dev/null', line]];
}

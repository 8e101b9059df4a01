import { type ChildProcess, type StdioOptions, spawn } from 'node:child_process';

export interface Command {
  readonly program: string;
  readonly args: readonly string[];
  /** The first word of its command line. Default: `program`. */
  readonly argv0?: string;
  /** Default: `/`, so that the process keeps no file system busy. */
  readonly cwd?: string;
  /** The names of the environment variables that it inherits, besides the common ones. */
  readonly variables?: RegExp;
  /** Set besides those. */
  readonly env?: Readonly<Record<string, string>>;
}

const commonVariables = /^(PATH|LD_LIBRARY_PATH|TZ)$/;
/** No child gets balsad's options, which include the join token, nor Node's options or systemd's sockets. */
const withheldVariables = /^(BALSA_|NODE_OPTIONS$|NODE_V8_COVERAGE$|NOTIFY_SOCKET$|WATCHDOG_)/;

export function environmentFor({ variables, env }: Command): NodeJS.ProcessEnv {
  const inherited = Object.entries(process.env).filter(
    ([name]) => (commonVariables.test(name) || variables?.test(name)) && !withheldVariables.test(name),
  );
  return { ...Object.fromEntries(inherited), ...env };
}

/** Starts a long-lived child in a session of its own, where a Ctrl-C for balsad does not reach it. */
export function spawnChild(command: Command, stdio: StdioOptions): ChildProcess {
  const { program, args, argv0 = program, cwd = '/' } = command;
  return spawn(program, args, { argv0, cwd, stdio, detached: true, env: environmentFor(command) });
}

/** The subshell waits for the end of standard input, and then kills the process group. */
export const tether = `exec 4<&0
{ read -r line <&4; kill -KILL 0; } >/dev/null 2>&1 3>&- &
exec "$@" </dev/null 4<&-`;

/**
 * Starts a child that ends, with its own children, when `stdin` is destroyed or balsad ends, even by SIGKILL. Descriptors 1 to 3 are
 * pipes.
 */
export const spawnTethered = ({ program, args, ...rest }: Command): ChildProcess =>
  spawnChild({ ...rest, program: '/bin/sh', args: ['-c', tether, 'sh', program, ...args] }, [
    'pipe',
    'pipe',
    'pipe',
    'pipe',
  ]);

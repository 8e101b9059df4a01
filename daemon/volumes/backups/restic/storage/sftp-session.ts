// One login of OpenSSH's sftp, which takes one request's commands after another's.
import { createInterface } from 'node:readline';
import type { Duplex } from 'node:stream';
import { Mutex } from '../../../../lib/mutex.ts';
import { spawnTethered } from '../../../../lib/supervisor/spawn-child.ts';
import { parseSftpLocation } from '../access.ts';
import { maxListedFiles, type StorageContext } from './storage.ts';

/** sftp echoes each command before it runs it, so the echo of this comment ends the output of those before it. */
const endMark = '# end of request';
const prompt = 'sftp> ';
/** The echo of commands, and what ssh logs if its configuration raises LogLevel. */
const noise = /^(sftp> |debug\d: )/;

interface Login {
  readonly input: Duplex;
  readonly lines: AsyncIterator<string>;
  isOver: boolean;
  end(): void;
}

function logIn(location: string, { access, signal }: StorageContext): Login {
  signal.throwIfAborted();
  const { user, host, port } = parseSftpLocation(location);
  const options = [...access.sshOptions, ...(user ? [`User=${user}`] : []), ...(port ? [`Port=${port}`] : [])];
  const sftp = ['sftp', '-b', '-', ...options.map((option) => `-o${option}`), '--', `[${host}]`];
  const { RESTIC_PASSWORD: _, ...variables } = access.env;
  const env = { ...variables, LC_ALL: 'C' };
  const child = spawnTethered({ program: '/bin/sh', args: ['-c', 'exec "$@" <&3 2>&1', 'sh', ...sftp], env });
  const login: Login = {
    input: child.stdio[3] as Duplex,
    lines: createInterface({ input: child.stdout!, crlfDelay: Infinity })[Symbol.asyncIterator](),
    isOver: false,
    end() {
      login.isOver = true;
      signal.removeEventListener('abort', login.end);
      child.stdin?.destroy();
    },
  };
  signal.addEventListener('abort', login.end);
  child.on('exit', login.end).on('error', login.end);
  login.input.on('error', login.end);
  return login;
}

async function runCommands(login: Login, commands: readonly string[], signal: AbortSignal): Promise<string[]> {
  signal.throwIfAborted();
  signal.addEventListener('abort', login.end);
  try {
    login.input.write([...commands, endMark, ''].join('\n'));
    const output: string[] = [];
    for (let line = await login.lines.next(); !line.done; line = await login.lines.next()) {
      if (line.value.endsWith(prompt + endMark)) return output;
      if (!noise.test(line.value) && output.length <= maxListedFiles) output.push(line.value);
    }
    login.end();
    signal.throwIfAborted();
    throw new Error(`sftp: ${output.slice(-3).join('; ') || 'the connection has ended'}`);
  } finally {
    signal.removeEventListener('abort', login.end);
  }
}

/**
 * Runs commands in the repository's directory, and returns their output and errors. If a command fails that does not
 * begin with `-`, the rest are not run, the call rejects, and the next call logs in again.
 */
export type SftpSession = (signal: AbortSignal, ...commands: string[]) => Promise<string[]>;

export function sftpSession(location: string, context: StorageContext): SftpSession {
  const root = parseSftpLocation(location).path.replace(/["\\]/g, '\\$&');
  const mutex = new Mutex();
  let login: Login | undefined;
  return (signal, ...commands) =>
    mutex.run(async () => {
      signal.throwIfAborted();
      if (login === undefined || login.isOver) {
        login = logIn(location, context);
        await runCommands(login, [`cd "${root}"`], signal);
      }
      return runCommands(login, commands, signal);
    });
}

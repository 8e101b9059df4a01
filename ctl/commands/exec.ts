import type { Command } from 'commander';
import type { ExecRequest } from '../../proto/generated/balsa/control/v1/control.ts';
import { withServer } from '../client/connection.ts';
import { requestsAfter } from '../client/requests.ts';
import type { ControlClient } from '../client/services.ts';
import { choosePod, defaultContainer } from '../objects/pod-choice.ts';
import { NamespaceOption } from './namespace-flag.ts';

export interface Session {
  readonly namespace: string;
  readonly pod: string;
  readonly container: string;
  /** The command to run. If it is empty, the client attaches to the running process. */
  readonly command: readonly string[];
  readonly stdin: boolean;
  readonly tty: boolean;
}

interface ExecFlags {
  readonly namespace?: string;
  readonly container?: string;
  readonly stdin?: boolean;
  readonly tty?: boolean;
}

/** Joins this terminal, or whatever stands in its place, to a container; resolves with the exit code there. */
export async function runSession(client: ControlClient, session: Session): Promise<number> {
  const { stdin: input, stdout: output } = process;
  // A terminal is wanted for programs that draw; through a pipe they had better not.
  const tty = session.tty && input.isTTY === true;
  if (session.tty && !tty)
    process.stderr.write('Unable to use a TTY - input is not a terminal or the right kind of file\n');
  const value = { ...session, command: [...session.command], tty };
  const requests = requestsAfter<ExecRequest>({ request: { $case: 'start', value } });
  const resize = (): void => {
    const { columns: width, rows: height } = output;
    if (width > 0 && height > 0) requests.write({ request: { $case: 'size', value: { width, height } } });
  };
  const send = (chunk: Buffer): void => {
    if (requests.write({ request: { $case: 'stdin', value: chunk } })) return;
    input.pause();
    requests.once('drain', () => input.resume());
  };
  const end = (): void => void requests.write({ request: { $case: 'stdinEnd', value: true } });

  if (tty) {
    input.setRawMode(true);
    resize();
    output.on('resize', resize);
  }
  if (session.stdin) input.on('data', send).on('end', end);
  try {
    for await (const { response } of client.exec(requests)) {
      if (response?.$case === 'stdout') output.write(response.value);
      if (response?.$case === 'stderr') process.stderr.write(response.value);
      if (response?.$case !== 'exit') continue;
      if (response.value.message !== '') process.stderr.write(`balsactl: ${response.value.message}\n`);
      return response.value.code;
    }
    throw new Error('the server closed the connection before the command ended');
  } finally {
    if (tty) input.setRawMode(false);
    output.off('resize', resize);
    input.off('data', send).off('end', end).pause();
  }
}

/** `balsactl exec <pod> -- <command>` and `balsactl attach <pod>`: the exit code is the command's. */
export function addExec(program: Command): void {
  const withTerminal = (command: Command): Command =>
    command
      .addOption(new NamespaceOption())
      .option('-c, --container <name>', 'container (default: the first one)')
      .option('-i, --stdin', 'pass standard input to the container')
      .option('-t, --tty', 'allocate a TTY');
  const run = (reference: string, command: readonly string[], flags: ExecFlags): Promise<void> =>
    withServer(program, async (client) => {
      const { namespace = '' } = flags;
      const pod = await choosePod(client, reference, namespace);
      process.exitCode = await runSession(client, {
        namespace,
        pod,
        container: flags.container || (await defaultContainer(client, namespace, pod)),
        command,
        stdin: flags.stdin ?? false,
        tty: flags.tty ?? false,
      });
    });
  withTerminal(program.command('exec <pod> <command...>'))
    .description("run a command in a container of a pod or a workload; exits with the command's exit code")
    .action((pod: string, command: readonly string[], flags: ExecFlags) => run(pod, command, flags));
  withTerminal(program.command('attach <pod>'))
    .description('attach to the running process of a container')
    .action((pod: string, flags: ExecFlags) => run(pod, [], flags));
}

import type { Command } from 'commander';
import type { ConnectionFlags } from '../client/connection.ts';
import { UsageError } from '../command-line/usage-error.ts';

interface ConsoleFlags {
  readonly port?: string;
  readonly namespace?: string;
  readonly open: boolean;
}

/** `balsactl console`: serves the web console until it is interrupted. */
export function addConsole(program: Command): void {
  program
    .command('console')
    .description('open the web console: a page on 127.0.0.1 that acts with your rights')
    .option('--port <number>', 'port to listen on (default: any free one)')
    .option('-n, --namespace <name>', 'show only this namespace (default: all that you may see)')
    .option('--no-open', 'print the link, and do not open a browser')
    .action(async ({ port = '0', namespace, open }: ConsoleFlags) => {
      if (!/^\d+$/.test(port) || Number(port) > 65535)
        throw new UsageError(`--port ${port}: expected a number from 0 to 65535`);
      const { runConsole } = await import('../console/run.ts');
      await runConsole(program.opts<ConnectionFlags>(), {
        port: Number(port),
        namespace: namespace || undefined,
        open,
      });
    });
}

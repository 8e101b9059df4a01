import '../daemon/lib/bigint-json.ts';
import { CommanderError } from 'commander';
import { exitSoon } from '../daemon/lib/exit-soon.ts';
import { allowSlowLinks } from '../daemon/lib/slow-links.ts';
import { exitCodes, explainFailure } from './command-line/exit-codes.ts';
import { withInstallWords } from './commands/install.ts';
import { withKubectlForms } from './commands/kubectl-forms.ts';
import { guardTerminal } from './output/terminal.ts';
import { program } from './program.ts';

export async function runBalsactl(): Promise<void> {
  allowSlowLinks();
  guardTerminal(process.stdout);
  guardTerminal(process.stderr);
  process.stdout.on('error', (error: NodeJS.ErrnoException) => {
    // EPIPE: the reader has left, as `head` does.
    process.exit(error.code === 'EPIPE' ? exitCodes.refused : explainFailure(error));
  });
  try {
    await program.parseAsync(withKubectlForms(program, withInstallWords(program, process.argv.slice(2))), {
      from: 'user',
    });
  } catch (error) {
    if (error instanceof CommanderError) process.exitCode = error.exitCode === 0 ? exitCodes.ok : exitCodes.usage;
    else process.exitCode = explainFailure(error);
  }
  exitSoon();
}

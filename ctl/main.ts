import { CommanderError } from 'commander';
import { exitCodes, explainFailure } from './exit-codes.ts';
import { program } from './program.ts';
import { guardTerminal } from './terminal.ts';

guardTerminal(process.stdout);
guardTerminal(process.stderr);
try {
  await program.parseAsync();
} catch (error) {
  if (error instanceof CommanderError) process.exitCode = error.exitCode === 0 ? exitCodes.ok : exitCodes.usage;
  else process.exitCode = explainFailure(error);
}

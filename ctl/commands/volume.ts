import type { Command } from 'commander';

export function addVolume(program: Command): void {
  program.command('volume').description('the directories of local-path volumes');
}

import type { Command } from 'commander';

export function addSecretsEncrypt(program: Command): void {
  program.command('secrets-encrypt').description('the encryption of Secrets at rest');
}

import type { Command } from 'commander';
import {
  SecretsEncryptionService,
  type SecretsStatusResponse,
} from '../../proto/generated/balsa/control/v1/secrets.ts';
import { withService } from '../client/connection.ts';
import { exitCodes } from '../command-line/exit-codes.ts';
import { formatColumns } from '../output/columns.ts';
import { type OutputFlags, outputOption, printResult, tell } from '../output/output.ts';

const summaries = {
  enabled: 'enabled',
  disabled: 'disabled: balsactl secrets-encrypt rotate enables it',
  'provider-config': 'as --encryption-provider-config says',
  incomplete: 'incomplete: servers or Secrets differ in their keys; balsactl secrets-encrypt rotate finishes it',
  unknown: 'unknown: not every server can say',
} as const;

function stateOf({ servers, secrets }: SecretsStatusResponse): keyof typeof summaries {
  if (servers.some(({ error }) => error !== '')) return 'unknown';
  if (servers.every(({ hasProviderConfig }) => hasProviderConfig)) return 'provider-config';
  const keys = new Set([...servers.map(({ activeKey }) => activeKey), ...secrets.map(({ key }) => key)]);
  if (keys.size > 1) return 'incomplete';
  return keys.has('') ? 'disabled' : 'enabled';
}

function describe(reply: SecretsStatusResponse): string {
  const servers = reply.servers.map(({ name, activeKey, hasProviderConfig, error }) => [
    name || '-',
    error || (hasProviderConfig ? '--encryption-provider-config' : activeKey || '<none>'),
  ]);
  const secrets = reply.secrets.map(({ key, count }) => [key || '<none>', String(count)]);
  return [
    `Encryption of Secrets: ${summaries[stateOf(reply)]}\n`,
    formatColumns(['server', 'encrypts with'], servers),
    ...(secrets.length === 0 ? [] : [formatColumns(['key', 'secrets'], secrets)]),
  ].join('\n');
}

/** `balsactl secrets-encrypt status | rotate`. */
export function addSecretsEncrypt(program: Command): void {
  const group = program.command('secrets-encrypt').description('manage the encryption of Secrets at rest');
  group
    .command('status')
    .description('show which key the servers and the Secrets use; exit code 1 when they differ')
    .addOption(outputOption())
    .action(async (flags: OutputFlags) => {
      const reply = await withService(program, SecretsEncryptionService, (client) => client.status({}));
      const state = stateOf(reply);
      printResult(flags, { state, ...reply }, () => describe(reply));
      if (state === 'incomplete' || state === 'unknown') process.exitCode = exitCodes.refused;
    });
  group
    .command('rotate')
    .description('encrypt all Secrets with a new key while the cluster runs; run it again if it was interrupted')
    .addOption(outputOption())
    .action((flags: OutputFlags) =>
      withService(program, SecretsEncryptionService, async (client) => {
        for await (const { text } of client.rotate({})) tell(flags, text, { text });
      }),
    );
}

import type { Command } from 'commander';
import type { CreateTokenResponse } from '../../proto/generated/balsa/control/v1/control.ts';
import { withServer } from '../client/connection.ts';
import { serverTime } from '../client/server-clock.ts';
import { flagSeconds } from '../command-line/durations.ts';
import { formatAge, formatColumns } from '../output/columns.ts';
import { type OutputFlags, outputOption, serialize, tell } from '../output/output.ts';

/** compat(0.6.0): Such a server names the port 6441, which `--join` takes for 6443 too. */
const withoutDefaultPort = (address: string): string => address.replace(/:644[13]$/, '');

/** Returns the commands that join a node with a new token. A new machine has no `balsad` yet, so its command comes first. */
export function joinHints({ token, address, externalAddress }: CreateTokenResponse, role: string): string[] {
  const options = `${withoutDefaultPort(externalAddress ?? address)}${role === 'server' ? ' --role server,agent' : ''} --token ${token}`;
  return [
    `on a new machine: sudo sh install.sh <archive> --join ${options}`,
    `or, in the foreground: balsad join ${options}`,
    ...(externalAddress ? [`in the server's own network, join at ${withoutDefaultPort(address)}`] : []),
  ];
}

/** `balsactl token create | list | delete`. */
export function addToken(program: Command): void {
  const token = program.command('token').description('manage the tokens that let nodes join the cluster');
  token
    .command('create')
    .description('create a join token and print it')
    .option('--role <role>', 'role that the node may join with: agent or server', 'agent')
    .option('--ttl <duration>', 'time until the token expires', '24h')
    .option('--description <text>', 'what the token is for', '')
    .addOption(outputOption())
    .action(async (flags: OutputFlags & { role: string; ttl: string; description: string }) => {
      const { role, description } = flags;
      const ttlSeconds = BigInt(flagSeconds('--ttl', flags.ttl));
      const reply = await withServer(program, (client) => client.createToken({ role, ttlSeconds, description }));
      tell(flags, reply.token, { ...reply, role });
      if (flags.output) return;
      for (const hint of joinHints(reply, role)) process.stderr.write(`hint: ${hint}\n`);
    });
  token
    .command('list')
    .description('list tokens, without their secrets')
    .addOption(outputOption())
    .action(async (flags: OutputFlags) => {
      const reply = await withServer(program, (client) => client.listTokens({}));
      if (flags.output) return void process.stdout.write(serialize(flags, reply.tokens));
      const left = (unixSeconds: bigint): string => {
        if (unixSeconds === 0n) return '<never>';
        const seconds = Number(unixSeconds) - serverTime() / 1000;
        return seconds <= 0 ? '<expired>' : formatAge(seconds);
      };
      const rows = reply.tokens.map(({ id, role, expiresUnixSeconds, description }) => [
        id,
        role || '<none>',
        left(expiresUnixSeconds),
        description,
      ]);
      process.stdout.write(formatColumns(['id', 'role', 'expires', 'description'], rows));
    });
  token
    .command('delete <id>')
    .description('revoke a token; the id is its part before the dot')
    .addOption(outputOption())
    .action(async (text: string, flags: OutputFlags) => {
      const id = text.split('.')[0] ?? '';
      await withServer(program, (client) => client.deleteToken({ id }));
      tell(flags, `token ${id} deleted`, { id });
    });
}

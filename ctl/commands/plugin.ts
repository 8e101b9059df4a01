import type { Command } from 'commander';
import { ofEveryServer } from '../../daemon/health/cluster-components.ts';
import { differingPlugins } from '../../daemon/health/rules/servers.ts';
import { SettingsService } from '../../proto/generated/balsa/control/v1/settings.ts';
import type { ConnectionFlags } from '../client/connection.ts';
import { withServer, withService } from '../client/connection.ts';
import { serverTime } from '../client/server-clock.ts';
import { askMembers } from '../cluster/member-status.ts';
import { exitCodes } from '../command-line/exit-codes.ts';
import { type ConfirmFlags, confirmLosses, permanent } from '../losses/report.ts';
import { formatAge, formatColumns } from '../output/columns.ts';
import { type OutputFlags, outputOption, printResult, tell } from '../output/output.ts';
import { printDifferingPlugins } from './status.ts';

const headings = ['server', 'name', 'state', 'hooks', 'on failure', 'version', 'memory', 'restarts', 'last error'];

async function list(program: Command, flags: OutputFlags): Promise<void> {
  const reply = await withServer(program, (client) => client.status({}));
  if (reply.plugins === undefined)
    throw new Error('listing plugins takes the group system:masters, and a server of a release that has them');
  const answers = await askMembers(program.opts<ConnectionFlags>(), reply);
  const plugins = ofEveryServer(reply, answers, (answer) => answer.plugins?.items ?? []);
  const differences = differingPlugins(reply, answers);
  const silent = reply.members.filter(({ id }) => !answers.has(id)).map(({ name }) => name);
  const rows = plugins.map((plugin) => {
    const ago =
      plugin.errorUnixSeconds === 0n
        ? ''
        : ` (${formatAge(serverTime() / 1000 - Number(plugin.errorUnixSeconds))} ago)`;
    return [
      plugin.server,
      plugin.name,
      plugin.state,
      plugin.hooks.join(',') || '-',
      plugin.failurePolicy || '-',
      plugin.digest || '-',
      plugin.memoryMib === 0 ? '-' : `${plugin.memoryMib}Mi`,
      String(plugin.restarts),
      plugin.error === ''
        ? ''
        : `${plugin.errorLocation === '' ? '' : `${plugin.errorLocation}: `}${plugin.error}${ago}`,
    ];
  });
  const { directory } = reply.plugins;
  const none =
    directory === '' ? 'No plugins: start the servers with --plugin-dir.\n' : `No plugins in ${directory}.\n`;
  printResult(
    flags,
    { plugins, differences, silentServers: silent },
    () => (rows.length === 0 ? none : formatColumns(headings, rows)) + printDifferingPlugins(differences),
  );
  for (const server of silent) process.stderr.write(`the server ${server} does not answer\n`);
  const isWell =
    differences.length === 0 &&
    silent.length === 0 &&
    plugins.every(({ state }) => state === 'running' || state === 'loading');
  process.exitCode = isWell ? exitCodes.ok : exitCodes.refused;
}

export function addPlugin(program: Command): void {
  const group = program.command('plugin').description("list and remove the cluster's TypeScript plugins");
  group
    .command('list')
    .description(
      "list every server's plugins with their state, restarts and last error; fails if one does not run, or servers differ (kubectl's plugins are listed by kubectl)",
    )
    .addOption(outputOption())
    .action((flags: OutputFlags) => list(program, flags));
  group
    .command('remove <name>')
    .description('remove a plugin whose file no server has, as after a restore')
    .option('-y, --yes', 'do not ask')
    .addOption(outputOption())
    .action(async (name: string, flags: OutputFlags & ConfirmFlags) => {
      await confirmLosses([permanent(`this deletes the cluster's only copy of the plugin ${name}`)], flags);
      await withService(program, SettingsService, (client) => client.removePlugin({ name }));
      tell(flags, `plugin ${name} removed`, { name });
    });
}

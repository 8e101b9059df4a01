import type { Command } from 'commander';
import { splitOperator } from '../../daemon/config/list-edits.ts';
import { kebab } from '../../daemon/config/options.ts';
import { warnOnStderr } from '../../daemon/config/repeated-flags.ts';
import type { SettingChange } from '../../proto/generated/balsa/control/v1/settings.ts';
import { readAssignments } from '../cluster/assignments.ts';
import { changeSettings, listOptions } from '../cluster/settings.ts';
import { settingLosses } from '../losses/options.ts';
import { checkLosses, warnOfLosses } from '../losses/report.ts';
import { formatColumns } from '../output/columns.ts';
import { type OutputFlags, outputOption, printResult, tell } from '../output/output.ts';
import { escapeControls } from '../output/terminal.ts';

const noBackupsYet =
  'the setting is stored, but nothing is backed up yet, because the leader cannot open the repository. Balsa keeps trying, and balsactl status shows the result. If the file is wrong, correct it and set it again';

interface ChangeFlags extends OutputFlags {
  readonly force?: boolean;
}

const forceHelp = 'store the settings without testing the services that they name, such as one that is not up yet';

async function list(program: Command, flags: OutputFlags): Promise<void> {
  const reply = await listOptions(program);
  const table = (wanted: string): string =>
    formatColumns(
      ['option', 'source', 'value'],
      reply.options
        .filter(({ scope }) => scope === wanted)
        .map(({ name, value, source }) => [name, source, value || '-']),
    );
  printResult(flags, reply, () => `Cluster:\n${table('cluster')}\nNode ${reply.server}:\n${table('node')}`);
}

async function get(program: Command, name: string, flags: OutputFlags): Promise<void> {
  const option = (await listOptions(program)).options.find((each) => each.name === kebab(name));
  if (option === undefined) throw new Error(`unknown option ${JSON.stringify(name)}: balsactl config lists them`);
  printResult(flags, option, () => option.text ?? `${option.value}\n`);
}

async function change(program: Command, changes: SettingChange[], flags: ChangeFlags): Promise<void> {
  const losses = await checkLosses(async () => settingLosses((await listOptions(program)).options, changes));
  // A refused change loses nothing. A stored one does, even if the servers then fail to apply it.
  const { warnings, isRepositoryClosed, tests } = await changeSettings(program, changes, {
    force: flags.force,
    onStored: () => warnOfLosses(losses),
  });
  for (const warning of warnings) process.stderr.write(`warning: ${warning}\n`);
  const changed = [...new Set(changes.map(({ name }) => splitOperator(name).option))];
  const lines = tests.map(({ option, answer }) => `\n${option}: test: ${escapeControls(answer)}`);
  tell(flags, `${changed.join(', ')}: changed for the cluster${lines.join('')}`, {
    changed,
    warnings,
    ...(tests.length > 0 && { tests }),
  });
  if (isRepositoryClosed && !flags.force) throw new Error(noBackupsYet);
}

/** `balsactl config [list] | get | set | unset`. */
export function addConfig(program: Command): void {
  const group = program.command('config').description("show and change the cluster's settings");
  group
    .command('list', { isDefault: true })
    .description("show the cluster's options and those of the server that answers, and where each was set")
    .addOption(outputOption())
    .action((flags: OutputFlags) => list(program, flags));
  group
    .command('get <option>')
    .description("print an option's value, or the text of its stored file")
    .addOption(outputOption())
    .action((name: string, flags: OutputFlags) => get(program, name, flags));
  group
    .command('set <option=value...>')
    .description(
      'change options of the cluster; the servers apply them one at a time. For a list, += adds entries, -= removes entries, and = replaces the list',
    )
    .option('--force', forceHelp)
    .addOption(outputOption())
    .action((words: string[], flags: ChangeFlags) => change(program, readAssignments(words, warnOnStderr), flags));
  group
    .command('unset <option...>')
    .description('return options of the cluster to their defaults')
    .option('--force', forceHelp)
    .addOption(outputOption())
    .action((names: string[], flags: ChangeFlags) =>
      change(
        program,
        names.map((name) => ({ name })),
        flags,
      ),
    );
}

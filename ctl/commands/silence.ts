import { type Command, Option } from 'commander';
import { formatTime } from '../../daemon/apimachinery/time.ts';
import type { ProblemLevel } from '../../daemon/health/finding.ts';
import { typoOf } from '../../daemon/lib/near-name.ts';
import { SettingsService } from '../../proto/generated/balsa/control/v1/settings.ts';
import type { ConnectionFlags } from '../client/connection.ts';
import { withServer, withService } from '../client/connection.ts';
import { serverTime } from '../client/server-clock.ts';
import { flagSeconds } from '../command-line/durations.ts';
import { UsageError } from '../command-line/usage-error.ts';
import { type OutputFlags, outputOption, tell } from '../output/output.ts';
import { askCluster } from '../status/ask-cluster.ts';
import { findProblems } from '../status/problems.ts';

interface SilenceFlags extends OutputFlags {
  readonly for?: string;
  readonly level?: ProblemLevel;
  readonly end?: boolean;
}

/** A silence for a mistyped ID would silence nothing, so a problem that does not exist needs an explicit level. */
async function presentLevelOf(program: Command, id: string): Promise<ProblemLevel> {
  const { problems, silenced } = await withServer(program, async (client) => {
    const answered = await askCluster(client, program.opts<ConnectionFlags>());
    return findProblems({ ...answered, now: serverTime() });
  });
  const all = [...problems, ...silenced];
  const level = all.find((problem) => problem.id === id)?.level;
  if (level !== undefined) return level;
  const near = typoOf(
    id,
    all.map((problem) => problem.id),
  );
  const advice = near ? `did you mean ${near}?` : 'balsactl status shows each ID in brackets.';
  throw new Error(`no problem has the ID ${id}: ${advice} To silence a problem before it begins, add --level down`);
}

async function silence(program: Command, id: string, duration: string, flags: SilenceFlags): Promise<void> {
  const seconds = BigInt(flagSeconds('--for', duration));
  const level = flags.level ?? (await presentLevelOf(program, id));
  const { untilUnixSeconds } = await withService(program, SettingsService, (client) =>
    client.silence({ id, seconds, coversDown: level === 'down' }),
  );
  const until = formatTime(new Date(Number(untilUnixSeconds) * 1000));
  tell(flags, `${id} is silenced until ${until}${level === 'down' ? '' : ', while it is a warning'}`, {
    id,
    level,
    until,
  });
}

async function endSilence(program: Command, id: string, flags: SilenceFlags): Promise<void> {
  await withService(program, SettingsService, (client) => client.endSilence({ id }));
  tell(flags, `${id} is no longer silenced`, { id });
}

/** `balsactl silence <problem> --for <duration> | --end`. */
export function addSilence(program: Command): void {
  const levels: ProblemLevel[] = ['will-break', 'down'];
  program
    .command('silence <problem>')
    .description('silence a problem of balsactl status for a time: no message, and no exit code')
    .option('--for <duration>', 'how long, such as 2h, and at most 366d')
    .addOption(new Option('--level <level>', 'the worst level to silence (default: the present one)').choices(levels))
    .option('--end', 'end the silence now')
    .addOption(outputOption())
    .action((id: string, flags: SilenceFlags) => {
      if ((flags.for === undefined) === (flags.end !== true))
        throw new UsageError('use either --for <duration> to silence the problem, or --end to end its silence');
      return flags.for === undefined ? endSilence(program, id, flags) : silence(program, id, flags.for, flags);
    });
}

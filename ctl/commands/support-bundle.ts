import { existsSync } from 'node:fs';
import { resolve } from 'node:path';
import type { Command } from 'commander';
import type { ConnectionFlags } from '../client/connection.ts';
import { flagSeconds } from '../command-line/durations.ts';
import { UsageError } from '../command-line/usage-error.ts';
import { warnOfLosses } from '../losses/report.ts';
import { formatBytes } from '../output/columns.ts';
import { type OutputFlags, outputOption, tell } from '../output/output.ts';
import { showLine } from '../output/progress.ts';
import { count } from '../output/words.ts';
import { checkDestination, packFiles, saveArchive } from '../support-bundle/archive.ts';
import { collect } from '../support-bundle/collect.ts';
import { contentsOf, unknownSecretsWarning } from '../support-bundle/contents.ts';
import type { Directories } from '../support-bundle/this-machine.ts';

interface BundleFlags extends OutputFlags, Directories {
  readonly force?: boolean;
  readonly timeout: string;
}

const maxTimeoutSeconds = 3600;
/** The index has them all. */
const maxMissingShown = 10;

async function writeBundle(program: Command, named: string | undefined, flags: BundleFlags): Promise<void> {
  const timeoutSeconds = flagSeconds('--timeout', flags.timeout);
  if (timeoutSeconds > maxTimeoutSeconds) throw new UsageError(`--timeout ${flags.timeout}: at most 1h`);
  if (named === '-') throw new UsageError('name a file: the bundle is not written to standard output');
  if (flags.dataDir !== undefined && !existsSync(flags.dataDir))
    throw new UsageError(`--data-dir ${flags.dataDir}: there is no such directory`);
  const now = new Date();
  const name = `balsa-support-${now.toISOString().replace(/[-:]|\.\d+/g, '')}`;
  const file = resolve(named ?? `${name}.tar.gz`);
  checkDestination(file, flags.force ?? false);

  showLine('collecting from the nodes');
  const collected = await collect(program.opts<ConnectionFlags>(), { ...flags, timeoutSeconds }).finally(() =>
    showLine(''),
  );
  const { files, missing } = contentsOf(collected, now);
  const archive = await packFiles(new Map([...files].map(([path, text]) => [`${name}/${path}`, text])), now);
  if (flags.force && existsSync(file)) warnOfLosses([`this replaces the file ${file}`]);
  saveArchive(file, archive, flags.force ?? false);

  const gaps = missing
    .slice(0, maxMissingShown)
    .map(({ part, reason }) => `missing: ${part}: ${reason.replaceAll('\n', '\n  ')}\n`);
  if (missing.length > gaps.length) gaps.push(`... and ${missing.length - gaps.length} more: see index.txt\n`);
  process.stderr.write(`${gaps.join('')}${collected.knowsSecrets ? '' : `warning: ${unknownSecretsWarning}\n`}`);
  const nodes = collected.reports.map(({ node }) => node).sort();
  const summary = `wrote ${file} (${formatBytes(archive.length)}, ${count(nodes.length, 'node')})`;
  tell(flags, summary, { file, bytes: archive.length, nodes, missing, knowsSecrets: collected.knowsSecrets });
}

/** `balsactl support-bundle`: exit code 0 when the file is written, whatever it lacks. */
export function addSupportBundle(program: Command): void {
  program
    .command('support-bundle [file]')
    .description('write a .tar.gz for a bug report: versions, settings, status, doctor, events and logs of all nodes')
    .option('--force', 'replace the file if it exists')
    .option('--timeout <duration>', 'how long to wait for each node', '45s')
    .option(
      '--data-dir <directory>',
      "data directory to read if this machine's node does not answer (default: the service's)",
    )
    .option('--run-dir <directory>', 'run directory to read in that case')
    .addOption(outputOption())
    .action((file: string | undefined, flags: BundleFlags) => writeBundle(program, file, flags));
}

import { readdirSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import type { Command } from 'commander';
import { stringifyExact } from '../../daemon/apimachinery/exact-json.ts';
import { readManifests } from '../../daemon/apimachinery/manifests.ts';
import { decodeText } from '../../daemon/apimachinery/text-file.ts';
import { type ApplyResponse, ApplyResponse_Outcome } from '../../proto/generated/balsa/control/v1/control.ts';
import { type ConnectionFlags, connect } from '../client/connection.ts';
import { exitCodes } from '../command-line/exit-codes.ts';
import { jsonOption, type OutputFlags, tell } from '../output/output.ts';

interface ApplyFlags extends OutputFlags {
  readonly filename: readonly string[];
  readonly namespace?: string;
  readonly dryRun?: boolean;
  readonly force?: boolean;
}

const outcomes: Record<ApplyResponse_Outcome, string> = {
  [ApplyResponse_Outcome.UNSPECIFIED]: 'applied',
  [ApplyResponse_Outcome.CREATED]: 'created',
  [ApplyResponse_Outcome.CONFIGURED]: 'configured',
  [ApplyResponse_Outcome.UNCHANGED]: 'unchanged',
  [ApplyResponse_Outcome.REFUSED]: 'refused',
};

function filesOf(path: string): string[] {
  if (path === '-' || !statSync(path).isDirectory()) return [path];
  return readdirSync(path)
    .filter((name) => /\.(ya?ml|json)$/.test(name))
    .sort()
    .map((name) => join(path, name));
}

/** Reads every file before anything is sent: an error in one leaves the cluster as it was. */
function readDocuments(paths: readonly string[]): string {
  const objects = paths.flatMap(filesOf).flatMap((path) => {
    const name = path === '-' ? 'standard input' : path;
    const text = decodeText(readFileSync(path === '-' ? 0 : path), name);
    return readManifests(text, name, (warning) => process.stderr.write(`Warning: ${warning}\n`));
  });
  if (objects.length === 0) throw new Error(`no objects in ${paths.join(', ')}`);
  return objects.map((object) => stringifyExact(object)).join('\n---\n');
}

/** `balsactl apply -f <file|directory|->`: server-side apply; exit code 1 when a document was refused. */
export function addApply(program: Command): void {
  program
    .command('apply')
    .description('create or update objects from manifests (server-side apply)')
    .requiredOption('-f, --filename <path...>', 'YAML or JSON files, directories, or - for standard input')
    .option('-n, --namespace <name>', 'namespace for manifests that name none (default: default)')
    .option('--dry-run', 'validate only; change nothing')
    .option('--force', 'force conflicts: take over fields that other managers own')
    .addOption(jsonOption())
    .action(async (flags: ApplyFlags) => {
      const documents = readDocuments(flags.filename);
      const client = connect(program.opts<ConnectionFlags>());
      const request = {
        documents,
        namespace: flags.namespace ?? '',
        dryRun: flags.dryRun ?? false,
        force: flags.force ?? false,
      };
      for await (const reply of client.apply(request) as unknown as AsyncIterable<ApplyResponse>) {
        const { object, error } = reply;
        const outcome = outcomes[reply.outcome];
        const isRefused = reply.outcome === ApplyResponse_Outcome.REFUSED;
        if (isRefused) process.exitCode = exitCodes.refused;
        if (isRefused && flags.output !== 'json') process.stderr.write(`${object} refused: ${error}\n`);
        else tell(flags, `${object} ${outcome}${flags.dryRun ? ' (dry run)' : ''}`, { object, outcome, error });
      }
      client.close();
    });
}

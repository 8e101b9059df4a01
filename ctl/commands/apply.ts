import { readdirSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import type { Command } from 'commander';
import { isApiError } from '../../daemon/apimachinery/api-error.ts';
import { stringifyExact } from '../../daemon/apimachinery/exact-json.ts';
import { readManifests } from '../../daemon/apimachinery/manifests.ts';
import type { KubernetesObject } from '../../daemon/apimachinery/resource.ts';
import { decodeText } from '../../daemon/apimachinery/text-file.ts';
import type { CustomResourceDefinition } from '../../daemon/apimachinery/types/apiextensions-v1.ts';
import { type JsonReader, lookupKind } from '../../daemon/rpc/resource-lookup.ts';
import { type ApplyRequest, ApplyResponse_Outcome } from '../../proto/generated/balsa/control/v1/control.ts';
import { withServer } from '../client/connection.ts';
import { isNotFound } from '../client/errors.ts';
import type { ControlClient } from '../client/services.ts';
import { exitCodes } from '../command-line/exit-codes.ts';
import { type ConfirmFlags, checkLosses, confirmLosses, warnOfLosses } from '../losses/report.ts';
import { manifestLosses } from '../losses/update.ts';
import { inNamespace, typedName } from '../objects/objects.ts';
import { jsonOption, type OutputFlags, tell } from '../output/output.ts';
import { discoveryOf, impliedPlace, type NamespaceFlags, NamespaceOption } from './namespace-flag.ts';

interface ApplyFlags extends OutputFlags, NamespaceFlags, ConfirmFlags {
  readonly filename: readonly string[];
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

const conflictPrefix = /^Apply failed with (?=\d+ conflict)/;
const conflictHint = 'another client manages these fields: take them over with --force, or use kubectl apply';

function filesOf(path: string): string[] {
  if (path === '-' || !statSync(path).isDirectory()) return [path];
  return readdirSync(path)
    .filter((name) => /\.(ya?ml|json)$/.test(name))
    .sort()
    .map((name) => join(path, name));
}

/** Reads every file before anything is sent: an error in one leaves the cluster as it was. */
async function readObjects(paths: readonly string[]): Promise<readonly KubernetesObject[]> {
  const input = paths.includes('-') ? await buffer(process.stdin) : undefined;
  const objects = paths.flatMap(filesOf).flatMap((path) => {
    const name = path === '-' ? 'standard input' : path;
    const text = decodeText(path === '-' ? input! : readFileSync(path), name);
    return readManifests(text, name, (warning) => process.stderr.write(`Warning: ${warning}\n`));
  });
  if (objects.length === 0) throw new Error(`no objects in ${paths.join(', ')}`);
  return objects;
}

/** The kind may be that of a CRD among the same manifests. An unknown one counts as namespaced: the server refuses it. */
async function isNamespaced(
  discovery: JsonReader,
  { apiVersion = '', kind = '' }: KubernetesObject,
  objects: readonly KubernetesObject[],
): Promise<boolean> {
  const crd = (objects as readonly Partial<CustomResourceDefinition>[]).find(
    ({ spec }) => spec?.names?.kind === kind && apiVersion.startsWith(`${spec.group}/`),
  );
  if (crd !== undefined) return crd.spec?.scope !== 'Cluster';
  try {
    return (await lookupKind(discovery, apiVersion, kind)).namespaced;
  } catch (error) {
    if (isNotFound(error) || isApiError(error, 'BadRequest')) return true;
    throw error;
  }
}

/** Returns the words that name each object's namespace in the output. Warns of a manifest that overrides `-n`. */
async function placesOf(
  discovery: JsonReader,
  objects: readonly KubernetesObject[],
  flags: ApplyFlags,
): Promise<string[]> {
  const places: string[] = [];
  for (const object of objects) {
    const own = object.metadata?.namespace;
    if (
      own &&
      flags.namespace &&
      !flags.isNamespaceImplied &&
      own !== flags.namespace &&
      (await isNamespaced(discovery, object, objects))
    )
      process.stderr.write(
        `Warning: ${typedName(object)} goes to the namespace ${own}, which its manifest names, and not to -n ${flags.namespace}\n`,
      );
    const place = flags.dryRun ? inNamespace(own || flags.namespace || 'default') : own ? '' : impliedPlace(flags);
    places.push(place !== '' && (await isNamespaced(discovery, object, objects)) ? place : '');
  }
  return places;
}

/** Names the fields that `--force` overwrites, and their managers: they are the conflicts of a dry run without it. */
async function forcedFields(client: ControlClient, request: ApplyRequest): Promise<string[]> {
  const losses: string[] = [];
  const replies = client.apply({ ...request, dryRun: true, force: false });
  for await (const { object, error } of replies)
    if (conflictPrefix.test(error)) losses.push(`${object}: --force overrides ${error.replace(conflictPrefix, '')}`);
  return losses;
}

/** `balsactl apply -f <file|directory|->`: server-side apply; exit code 1 when a document was refused. */
export function addApply(program: Command): void {
  program
    .command('apply')
    .description('create or update objects from manifests (server-side apply)')
    .requiredOption('-f, --filename <path...>', 'YAML or JSON files, directories, or - for standard input')
    .addOption(new NamespaceOption('namespace for manifests that name none'))
    .option('--dry-run', 'validate only; change nothing')
    .option('--force', 'force conflicts: take over fields that other managers own')
    .option('-y, --yes', 'do not ask before a volume is erased for good')
    .addOption(jsonOption())
    .action(async (flags: ApplyFlags) => {
      const objects = await readObjects(flags.filename);
      return withServer(program, async (client) => {
        const places = await placesOf(discoveryOf(client), objects, flags);
        const request = {
          documents: objects.map((object) => stringifyExact(object)).join('\n---\n'),
          namespace: flags.namespace ?? '',
          dryRun: flags.dryRun ?? false,
          force: flags.force ?? false,
        };
        const losses = await Array.fromAsync(objects, (object) => manifestLosses(client, object, request.namespace));
        await confirmLosses(losses.flat(), { yes: flags.yes || flags.dryRun });
        if (request.force) warnOfLosses(await checkLosses(() => forcedFields(client, request)));
        // The server answers once for each object, in order.
        for await (const reply of client.apply(request)) {
          const { object, error, warning } = reply;
          const outcome = outcomes[reply.outcome];
          const text = `${object} ${outcome}${flags.dryRun ? ' (dry run)' : ''}${places.shift() ?? ''}`;
          const isRefused = reply.outcome === ApplyResponse_Outcome.REFUSED;
          if (isRefused) process.exitCode = exitCodes.refused;
          if (isRefused && flags.output !== 'json') process.stderr.write(`${object} refused: ${error}\n`);
          else tell(flags, text, { object, outcome, error });
          if (warning) process.stderr.write(`Warning: ${object} ${warning}\n`);
          if (conflictPrefix.test(error)) process.stderr.write(`hint: ${conflictHint}\n`);
        }
      });
    });
}

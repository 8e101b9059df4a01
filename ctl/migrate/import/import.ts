// `balsactl migrate import` stores the objects of an export while the controllers are paused (see
// daemon/k3s/import-hold.ts). fates.ts says which objects move, and adapt.ts and plan.ts how
// they change. balsactl keeps no state: a repeated import plans again, and an object that is stored
// already causes no write.

import { createHash } from 'node:crypto';
import { resolve } from 'node:path';
import type { Command } from 'commander';
import { keyOf } from '../../../daemon/apimachinery/object-key.ts';
import { nodes } from '../../../daemon/apimachinery/types/resources.ts';
import { grpcStatus } from '../../../daemon/transport/grpc/status.ts';
import { ImportsService } from '../../../proto/generated/balsa/control/v1/imports.ts';
import { type ConnectionFlags, clientBeside, withServer, withService } from '../../client/connection.ts';
import { retrying } from '../../client/outage.ts';
import type { ControlClient, ImportsClient } from '../../client/services.ts';
import { flagSeconds } from '../../command-line/durations.ts';
import { exitCodes } from '../../command-line/exit-codes.ts';
import { type OutputFlags, tell } from '../../output/output.ts';
import { escapeControls } from '../../output/terminal.ts';
import type { Survey } from '../check/finding.ts';
import { surveyOf } from '../check/survey.ts';
import { compareWithExport, type Difference } from '../compare/compare.ts';
import { type ClusterExport, objectsOf, readExport } from '../export-file.ts';
import { copyImages, type ImageReport, tellImages } from '../images/index.ts';
import { copyVolumes, tellCopies, type VolumeFlags } from '../volumes/index.ts';
import { fillCluster, prepare } from './fill.ts';
import { Notes } from './notes.ts';
import { requireNoOldPods } from './old-pods.ts';
import type { TypedObject } from './plan.ts';
import { requireAllServers, requireNewCluster } from './preconditions.ts';
import { Target } from './target.ts';
import { endExemptions } from './webhooks.ts';

export interface ImportFlags extends OutputFlags, VolumeFlags {
  readonly skipRefused?: boolean;
  /** Waits for all that was ready, and lets the comparison decide the exit code. */
  readonly wait?: boolean;
  /** For the pods of webhooks, and with `wait` again for all others. */
  readonly timeout: string;
}

/** The state that the steps of an import work with. */
export interface Import {
  readonly program: Command;
  readonly flags: ImportFlags;
  readonly exported: ClusterExport;
  readonly survey: Survey;
  readonly client: ControlClient;
  readonly target: Target;
  readonly notes: Notes;
}

/** An export's ID. Copies of one file share it. */
const idOf = ({ source }: ClusterExport): string =>
  createHash('sha256').update(JSON.stringify(source)).digest('hex').slice(0, 32);

const copyImagesOf = ({ program, flags, exported }: Import, onlyUsed: boolean): Promise<ImageReport> =>
  copyImages(program.opts<ConnectionFlags>(), { ...flags, onlyUsed, oldNodes: objectsOf(exported, nodes).map(keyOf) });

/** Returns the stored objects, or undefined if this export was imported before. */
async function importObjects(run: Import, imports: ImportsClient, file: string): Promise<TypedObject[] | undefined> {
  const id = idOf(run.exported);
  const last = await imports.get({});
  if (last.id === id && last.state === 'imported') return undefined;
  // Begin refuses while another import is unfinished, and says how to go on.
  if (last.state === '' || last.state === 'imported') await requireNewCluster(run.target);
  await requireNoOldPods();
  await requireAllServers(run.client, run.program.opts<ConnectionFlags>());
  const prepared = await prepare(run);
  await retrying(() => imports.begin({ id, file: resolve(file) }), grpcStatus.failedPrecondition);
  try {
    const stored = await fillCluster(run, prepared, last.state === 'importing');
    // Images are copied before any pod tries to pull. A second copy, after the controllers resume, reports the failures.
    await copyImagesOf(run, true);
    // Before the end, since a repeated command would not say them again.
    if (!run.flags.output) process.stdout.write(run.notes.format());
    await retrying(() => imports.finish({ id }), grpcStatus.failedPrecondition);
    return stored;
  } catch (error) {
    const paused = 'The import is unfinished, and the scheduler and the controllers stay paused.';
    process.stderr.write(`${paused} Repeat the command, or run: balsactl migrate import --abort\n`);
    throw error;
  }
}

/** Returns whether any is unexpected. */
function tellDifferences(differences: readonly Difference[]): boolean {
  const unexpected = differences.filter(({ isExpected }) => !isExpected);
  const lines = differences.filter(({ isExpected }) => isExpected).map(({ text }) => `Warning: ${text}`);
  if (unexpected.length > 0)
    lines.push(
      'The new cluster still differs from the old one:',
      ...unexpected.map(({ text }) => `  ${text}`),
      'balsactl why names the causes. To wait for the pods and compare again, repeat this command with --wait',
    );
  for (const line of lines) process.stderr.write(`${escapeControls(line)}\n`);
  return unexpected.length > 0;
}

export async function importCluster(program: Command, file: string, flags: ImportFlags): Promise<void> {
  const timeoutMs = flagSeconds('--timeout', flags.timeout) * 1000;
  const exported = readExport(file);
  await withServer(program, async (client) => {
    const run = {
      program,
      flags,
      exported,
      survey: surveyOf(exported),
      client,
      target: new Target(client, idOf(exported)),
      notes: new Notes(),
    };
    const stored = await importObjects(run, clientBeside(client, ImportsService), file);
    const volumes = await copyVolumes(program.opts<ConnectionFlags>(), flags);
    tellCopies(volumes);
    const images = await copyImagesOf(run, false);
    tellImages(images);
    const webhooks = await endExemptions(run.target, timeoutMs);
    for (const service of webhooks)
      process.stderr.write(
        `Warning: the webhook Service ${service} has no ready pod, so the control plane still passes that webhook in the webhooks' namespaces. Once it has one, repeat this command\n`,
      );
    const isWaiting = volumes.waiting.length + webhooks.length > 0;
    const nodePairs = flags.node?.split(',');
    const waitMs = flags.wait && !isWaiting ? timeoutMs : 0;
    const differences = await compareWithExport({ ...run, stored, nodePairs, timeoutMs: waitMs });
    const differs = tellDifferences(differences);
    const objects = stored === undefined ? 'This export was imported before' : `Imported ${stored.length} objects`;
    const waiting = volumes.waiting.length > 0 ? `, ${volumes.waiting.length} waiting` : '';
    const verdict = differs ? 'The clusters still differ' : 'The comparison of the clusters found nothing else';
    const text = `${objects}; volumes: ${volumes.copied.length} copied${waiting}. ${verdict}. Next: balsactl status`;
    tell(flags, text, {
      objects: stored?.length ?? 0,
      notes: run.notes.list(),
      volumes,
      images,
      waitingWebhooks: webhooks,
      differences,
    });
    const isIncomplete = differs || images.failed.some(({ isNeeded }) => isNeeded);
    // Without --wait, a script goes on to load images or edit objects before its pods can be ready.
    if (isWaiting || (flags.wait && isIncomplete)) process.exitCode = exitCodes.refused;
  });
}

export async function abortImport(program: Command, flags: OutputFlags): Promise<void> {
  const { removed } = await withService(program, ImportsService, (imports) => imports.abort({}));
  const kept = "Settings, nodes' labels and what it changed in existing objects stay";
  tell(flags, `The import is aborted, and the ${removed} objects that it created are removed. ${kept}`, { removed });
}

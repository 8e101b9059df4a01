import { confirm } from '../../daemon/lib/confirm.ts';
import type { ControlClient } from '../client/services.ts';
import { exitCodes } from '../command-line/exit-codes.ts';
import { formatDiff, heading } from '../history/format.ts';
import type { Moment } from '../history/times.ts';
import { inNamespace, type ObjectReference } from '../objects/objects.ts';
import { coloured } from '../output/colours.ts';
import { serialize } from '../output/output.ts';
import { oneLine } from '../output/terminal.ts';
import { type UndoApi, undoApi } from './api.ts';
import { applyUndo, type UndoResult } from './apply.ts';
import { undoBackups } from './backups.ts';
import { toFlag } from './contents.ts';
import { NoEarlierStateError } from './earlier-state.ts';
import { planUndo, type UndoPlan, type UndoPreview } from './plan.ts';

export interface UndoRequest {
  readonly reference: ObjectReference;
  readonly to: Moment | undefined;
  readonly isDryRun: boolean;
  readonly isConfirmed: boolean;
  readonly usesBackups: boolean;
  readonly output?: string;
}

const noteLine = (note: string): string => `Note: ${oneLine(note)}`;

/** The contents of a namespace or a CRD are only named: their diffs would be whole objects. */
function formatPreview(
  { object, namespace, revision, undoes, changes, notes }: UndoPreview,
  withColour: boolean,
): string {
  const title =
    changes.length === 0
      ? [`Nothing to restore from revision ${revision} of ${oneLine(object + inNamespace(namespace))}`]
      : [
          `Restoring ${oneLine(object)} to revision ${revision}${inNamespace(namespace)}`,
          ...(undoes ? [`Taking back: ${heading(undoes)}`] : []),
        ];
  const lines = changes.flatMap((change) => [
    `${change.action} ${oneLine(change.object)}`,
    ...(change.action === 'update' || change.object === object ? formatDiff(change.diff, withColour) : []),
  ]);
  const blocks = [title, lines, notes.map(noteLine)].filter((block) => block.length > 0);
  return `${blocks.map((block) => block.join('\n')).join('\n\n')}\n`;
}

async function apply(api: UndoApi, plan: UndoPlan, output: NodeJS.WriteStream): Promise<UndoResult[]> {
  const results: UndoResult[] = [];
  let isComplete = false;
  try {
    for await (const result of applyUndo(api, plan)) {
      results.push(result);
      const { object, notes, error } = result;
      if (error === undefined) output.write(`${[`${oneLine(object)} restored`, ...notes.map(noteLine)].join('\n')}\n`);
      else process.stderr.write(`balsactl: ${oneLine(`${object} is not restored: ${error}`)}\n`);
    }
    isComplete = results.every(({ outcome }) => outcome === 'restored');
    return results;
  } finally {
    if (!isComplete) {
      process.exitCode = exitCodes.refused;
      process.stderr.write(
        `The undo is incomplete. To see what is left and try again: balsactl undo ${oneLine(plan.subject.target)} ${toFlag(plan.earlier.moment)}\n`,
      );
    }
  }
}

/** Does what `balsactl undo` was asked. */
export async function runUndo(client: ControlClient, request: UndoRequest): Promise<void> {
  const api = undoApi(client, request.usesBackups ? undoBackups(client) : undefined);
  const plan = await planUndo(api, request.reference, request.to).catch((error: unknown) => {
    if (!(error instanceof NoEarlierStateError)) throw error;
    process.stderr.write(`balsactl: ${oneLine(error.message)}\n`);
    process.exitCode = exitCodes.notFound;
    return undefined;
  });
  if (plan === undefined) return;
  const output = request.output ? process.stderr : process.stdout;
  output.write(formatPreview(plan.preview, coloured(output)));
  let results: UndoResult[] = [];
  if (!request.isDryRun && plan.steps.length > 0) {
    output.write('\n');
    if (!request.isConfirmed) await confirm(`Restore${inNamespace(plan.preview.namespace)}?`);
    results = await apply(api, plan, output);
  }
  if (request.output) process.stdout.write(serialize(request, { ...plan.preview, results }));
}

import type { KubernetesObject } from '../../daemon/apimachinery/resource.ts';
import { writeYaml } from '../../daemon/apimachinery/yaml.ts';
import { exitCodes } from '../command-line/exit-codes.ts';
import type { ObjectReference } from '../objects/objects.ts';
import { coloured } from '../output/colours.ts';
import { printResult, serialize } from '../output/output.ts';
import { oneLine } from '../output/terminal.ts';
import { readHistory } from './changes.ts';
import { fieldChanges } from './field-changes.ts';
import { formatHistory, formatRange } from './format.ts';
import { asManifest } from './manifest.ts';
import { objectPath } from './object-path.ts';
import type { GetText } from './pages.ts';
import { stateAt } from './state-at.ts';
import type { Moment } from './times.ts';

export interface HistoryRequest {
  readonly reference: ObjectReference;
  readonly at: Moment | undefined;
  readonly limit: number;
  readonly withoutStatus: boolean;
  readonly showSecrets: boolean;
  readonly isFull: boolean;
  readonly output?: string;
}

function warn(warnings: readonly string[]): void {
  for (const warning of warnings) process.stderr.write(`Warning: ${oneLine(warning)}\n`);
}

function notFound(message: string): void {
  process.stderr.write(`balsactl: ${oneLine(message)}\n`);
  process.exitCode = exitCodes.notFound;
}

async function fieldsAddedSince(get: GetText, path: string, old: KubernetesObject): Promise<string[]> {
  const { state } = await stateAt(get, path, { revision: Number.POSITIVE_INFINITY });
  if (state?.object === undefined) return [];
  return fieldChanges(asManifest(old), asManifest(state.object))
    .filter(({ before }) => before === undefined)
    .map((change) => change.path);
}

async function printState(get: GetText, path: string, name: string, request: HistoryRequest): Promise<void> {
  const { state, lastRevision, range, warnings } = await stateAt(get, path, request.at!, request);
  warn(warnings);
  if (state === undefined)
    return notFound(`${name} did not exist then, as far as the history ${formatRange(range)} tells`);
  const { object, unreadable, revision } = state;
  if (unreadable !== undefined) throw new Error(`revision ${revision} of ${name} is unreadable: ${unreadable}`);
  if (object === undefined) {
    const hint = lastRevision === undefined ? '' : `; --at ${lastRevision} shows its last state`;
    return notFound(`${name} was deleted by then, in revision ${revision}${hint}`);
  }
  if (object.kind === 'Secret' && object.apiVersion === 'v1' && !request.showSecrets)
    warn(['the values are hidden, so this cannot be applied: add --show-secrets']);
  const added = request.isFull ? [] : await fieldsAddedSince(get, path, object);
  if (added.length > 0)
    warn([
      `applying this may keep what was added since: ${added.join(', ')}. balsactl undo with --to ${revision} restores it exactly`,
    ]);
  const shown = request.isFull ? object : asManifest(object);
  printResult(request, shown, () => writeYaml(shown));
}

/** Does what `balsactl history` was asked. */
export async function runHistory(get: GetText, request: HistoryRequest): Promise<void> {
  const { served, path } = await objectPath(get, request.reference);
  const name = `${served.kind.toLowerCase()}/${request.reference.name}`;
  if (request.at !== undefined) return printState(get, path, name, request);
  const { isKnown, ...history } = await readHistory(get, path, request);
  warn(history.warnings);
  if (!isKnown) {
    const where = served.namespaced ? ` in namespace ${request.reference.namespace || 'default'}` : '';
    return notFound(`${name} does not exist${where}, and has no changes ${formatRange(history)}`);
  }
  if (!request.output) process.stdout.write(formatHistory(name, history, coloured(process.stdout)));
  else {
    const changes = history.changes.map(({ object, ...change }) => (request.isFull ? { ...change, object } : change));
    process.stdout.write(serialize(request, { ...history, changes }));
  }
}

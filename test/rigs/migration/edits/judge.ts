// Each edit must arrive, or be named. Nothing of ctl/migrate is used to decide that.
import { setTimeout as delay } from 'node:timers/promises';
import type { ApiClient } from '../../../../daemon/client/api-client.ts';
import { isAllowed, prepareQuestions, type Question } from './access.ts';
import { changedFacts, type Edit, nameOf, read } from './edit.ts';
import { factsOf } from './facts.ts';

export interface Expected {
  readonly edits: readonly Edit[];
  readonly answers: readonly (Question & { readonly allowed: boolean })[];
}

export interface Verdict {
  readonly summary: string;
  /** A line for each edit, and for each right that differs. */
  readonly lines: readonly string[];
  /** Those of `lines` that the user was not told of. */
  readonly silent: readonly string[];
}

/** Time for a cluster's controllers to aggregate roles, and to undo edits. */
const settleMs = 5000;

async function holds(client: ApiClient, edit: Edit): Promise<boolean> {
  const object = await read(client, edit);
  if (object === undefined) return edit.after === undefined;
  const facts = factsOf(object);
  const { added, removed } = changedFacts(edit);
  return added.every((fact) => facts.includes(fact)) && !removed.some((fact) => facts.includes(fact));
}

/** Returns the edits that the source has not undone, and its answers about access. */
export async function recordSource(client: ApiClient, made: readonly Edit[]): Promise<Expected> {
  const questions = await prepareQuestions(client, made);
  await delay(settleMs);
  const edits = [];
  for (const edit of made) if (await holds(client, edit)) edits.push(edit);
  const answers = [];
  for (const question of questions) answers.push({ ...question, allowed: await isAllowed(client, question) });
  return { edits, answers };
}

const hasWord = (line: string, word: string): boolean =>
  line.split(/[\s,;()"']+/).some((each) => each.replace(/[:.]$/, '') === word);

/** A line must have the object's kind and name, or the node and its setting, or quote the edited line of a text. */
function lineNaming(said: readonly string[], edit: Edit): string | undefined {
  const { resource, key, setting } = edit;
  const quotes = changedFacts(edit).added.flatMap((fact) => /=(.* .*)/.exec(fact)?.[1] ?? []);
  const hasName = (line: string) =>
    hasWord(line, key) && (setting ? new RegExp(setting).test(line) : hasWord(line, resource.kind));
  return said.find((line) => hasName(line) || quotes.some((quote) => line.includes(quote)));
}

function describe(edit: Edit): string {
  const { added, removed } = changedFacts(edit);
  const facts = [...added.map((fact) => `+${fact}`), ...removed.map((fact) => `-${fact}`)];
  return `${nameOf(edit)}, by ${edit.by}: ${facts.slice(0, 4).join(' ')}`;
}

/** `said`: the lines that `migrate` has printed. */
export async function judge(
  client: ApiClient,
  { edits, answers }: Expected,
  said: readonly string[],
): Promise<Verdict> {
  await delay(settleMs);
  const lines: string[] = [];
  const differs = (what: string, line?: string) =>
    lines.push(line ? `named: ${what}\n    ${line.trim()}` : `SILENT: ${what}`);
  for (const edit of edits)
    if (await holds(client, edit)) lines.push(`arrived: ${describe(edit)}`);
    else differs(describe(edit), lineNaming(said, edit));
  const count = (start: string) => lines.filter((line) => line.startsWith(start)).length;
  const ofEdits = `${edits.length} edits: ${count('arrived')} arrived, ${count('named')} named, ${count('SILENT')} silent`;
  for (const answer of answers) {
    const { subject, right, edit, allowed } = answer;
    if ((await isAllowed(client, answer)) === allowed) continue;
    const what = `${subject.kind} ${subject.name} has ${allowed ? 'lost' : 'gained'} ${JSON.stringify(right)}`;
    const name = subject.namespace ? `${subject.namespace}/${subject.name}` : subject.name;
    const line = said.find((each) => hasWord(each, name) && each.includes(right.path ?? right.resource));
    differs(edit ? `${what}, of ${nameOf(edit)}` : what, line ?? (edit && lineNaming(said, edit)));
  }
  const summary = `${ofEdits}; ${lines.length - edits.length} of ${answers.length} access reviews differ`;
  return { summary, lines, silent: lines.filter((line) => line.startsWith('SILENT')) };
}

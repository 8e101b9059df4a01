import { fails, type Level, type Standing } from '../../daemon/health/finding.ts';
import { oneLine } from '../output/terminal.ts';
import {
  type CauseId,
  type Explanation,
  isFault,
  isMild,
  isRootFault,
  isSymptom,
  isTrouble,
  keyOfName,
  type ObjectName,
  type ShownCause,
  type TracedCause,
  type Verdict,
} from './explanation.ts';
import { identityOf } from './what-if.ts';

const maxLineLength = 400;
/** An error's last words are often its reason. */
const tailLength = 100;
const maxEvidenceLines = 40;

const line = (text: string): string =>
  oneLine(
    text.length > maxLineLength ? `${text.slice(0, maxLineLength - tailLength)} ... ${text.slice(-tailLength)}` : text,
  );
/** A step may hold a command with quoted words. A long one ends before them: if it lost a quote, the rest would be shell code. */
const step = (text: string): string => line(text.length > maxLineLength ? text.replace(/ '.*/s, ' ...') : text);
const printableName = (name: ObjectName): ObjectName => ({ ...name, name: oneLine(name.name) });

/** The words that docs/reference/why.md gives scripts for each level, of a cause and of the whole object. */
const outputWords: Readonly<Record<Level, { cause: Pick<ShownCause, 'severity' | 'warns'>; verdict: Verdict }>> = {
  down: { cause: { severity: 'fault' }, verdict: 'broken' },
  'will-break': { cause: { severity: 'note', warns: true }, verdict: 'warning' },
  waiting: { cause: { severity: 'waiting' }, verdict: 'progressing' },
  note: { cause: { severity: 'note' }, verdict: 'healthy' },
};

function printable({ id, level, warns, summary, evidence, next, command, objects, path }: TracedCause): ShownCause {
  const offered = typeof command === 'object' ? command.isTried && command.line : command;
  const lines = evidence.flatMap((text) => text.split(/\r?\n/)).filter((text) => text.trim() !== '');
  const more = lines.length > maxEvidenceLines ? [`and ${lines.length - maxEvidenceLines} more lines`] : [];
  return {
    id,
    ...outputWords[level].cause,
    ...(warns && { warns }),
    summary: line(summary),
    evidence: [...lines.slice(0, maxEvidenceLines).map(line), ...more],
    ...(next === undefined ? {} : { next: step(next) }),
    ...(offered === undefined ? {} : { command: oneLine(offered) }),
    objects: objects.map(printableName),
    path: path.map(printableName),
  };
}

/** Equal causes become one, with the objects of all. */
function merged(causes: readonly TracedCause[]): TracedCause[] {
  const keyOf = ({ id, level, objects, summary, evidence }: TracedCause): string =>
    `${id} ${isMild({ level }) || level} ${objects[0]?.kind} ${summary} ${id === 'Candidates' && evidence}`;
  return [...Map.groupBy(causes, keyOf).values()].map((same) => ({
    ...same[0]!,
    objects: [...new Map(same.flatMap(({ objects }) => objects).map((one) => [keyOfName(one), one])).values()],
  }));
}

const aboutTheSpec: readonly CauseId[] = ['UnknownField', 'MissingObject', 'Implausible', 'MissingService'];

/** A mistake goes before the failures that follow from it, and of those the one furthest down goes first. */
function rankOf(cause: TracedCause, hasFault: boolean): number {
  if (isFault(cause))
    return isSymptom(cause) ? 1 + 1 / (1 + cause.path.length) : Number(cause.id === 'MissingObject') / 2;
  if (cause.level === 'waiting') return 2;
  if (cause.id === 'Candidates') return 3 + 1 / (1 + cause.path.length);
  // Without a fault, a logged error is the answer, and goes just before the candidates of its pod.
  if (cause.id === 'LoggedError' && !hasFault) return 3 + 1 / (1.5 + cause.path.length);
  return aboutTheSpec.includes(cause.id) || cause.isExplained ? 3 : 4;
}

/** The causes that are worth saying, each once, and the most telling first. */
export function ranked(causes: readonly TracedCause[]): TracedCause[] {
  const faults = new Set(causes.filter(isFault).map(({ summary }) => summary));
  const leading = causes.filter(faults.size > 0 ? isFault : isTrouble);
  const hasRoot = leading.some((one) => isRootFault(one) || one.isExplained || aboutTheSpec.includes(one.id));
  const said = new Set(leading.map(identityOf));
  const shown = causes
    // Waiting objects are left out beside a fault, which they are usually waiting for.
    .filter(({ level }) => faults.size === 0 || level !== 'waiting')
    .filter(({ level, summary, foretells = summary }) => level !== 'will-break' || !faults.has(foretells))
    .filter((one) => isTrouble(one) || !/^(InitWaits|NetworkPolicy)$/.test(one.id) || !said.has(identityOf(one)))
    .filter(({ id }) => id !== 'Candidates' || !hasRoot);
  return merged(shown).sort((a, b) => rankOf(a, faults.size > 0) - rankOf(b, faults.size > 0));
}

/** Turns what a walk has found into the answer. `causes` are ranked. `incomplete`: objects that could hold a fault were not readable. */
export function conclude(
  found: Omit<Explanation, 'verdict' | 'level' | 'causes'> & { readonly causes: readonly TracedCause[] },
  standing: Standing,
  incomplete: boolean,
  verbose = false,
): Explanation {
  const verdict = fails(standing) ? 'broken' : incomplete ? 'unknown' : outputWords[standing.level].verdict;
  return {
    object: printableName(found.object),
    verdict,
    ...(standing.hasFailed && { level: 'will-break' }),
    state: line(found.state),
    causes: found.causes.map(printable),
    checked: verdict === 'healthy' || verdict === 'warning' || verbose ? found.checked.map(line) : [],
    notChecked: found.notChecked.map((each) => ({ ...each, what: line(each.what), reason: line(each.reason) })),
  };
}

// The scores of one build, as text.
import type { Answer } from './answers.ts';
import { idOf } from './applications.ts';
import { titleOf } from './mistakes.ts';
import { isCalm, isMiss, type Result } from './trial.ts';

const indented = (text: string): string => text.trimEnd().replace(/^/gm, '    ');

/** Whether a calm verdict is true although the application is broken. It is then a miss, which lowers the score. */
function mayBeCalm({ mistake, detail, isServing }: Result, { verdict, causes }: Answer): boolean {
  const { application, object, renamedTo } = mistake;
  // An Ingress or a Service is healthy as long as its requests work, whatever a rollout behind it does.
  if (isServing && /^(ingress|service)\//.test(application.top)) return true;
  // A route to another program that works is a valid configuration.
  if (detail.endsWith('gets a foreign answer')) return true;
  // So is a Service of another name, if only the rig's own request knows the old name.
  if (renamedTo !== undefined && detail.startsWith(`${idOf(object)}/`)) return true;
  // While its predecessor serves, a new pod has 10 minutes to pass its readiness probe. The rig does not wait so long.
  const isWarmingUp = causes.some(({ id, severity }) => id === 'ReadinessProbe' && severity === 'waiting');
  return verdict === 'progressing' && isWarmingUp && detail.endsWith('is not complete');
}

/** Returns a paragraph for each mistake that the build has missed, each false alarm, and each command that has done harm. */
export function findingsOf(results: readonly Result[], build: number): string[] {
  return results.flatMap((result) => {
    const { mistake, outcome, detail, scores, commands } = result;
    const [title, score] = [titleOf(mistake), scores[build]];
    if (outcome === 'error') return [`ERROR ${title}\n${indented(detail)}`];
    const harm = (build === 0 ? commands : [])
      .filter(({ harm }) => harm.length > 0)
      .map(({ command, harm }) => `HARM ${title}\n${indented([command, ...harm].join('\n'))}`);
    if (score === undefined || !isMiss(mistake, score)) return harm;
    if (outcome === 'untouched') return [`ALARM ${title}\n${indented(score.text!)}`];
    const wanted = mistake.words.length === 0 ? 'the object' : [...new Set(mistake.words)].join(' | ').slice(0, 200);
    const isFalse = isCalm(score) && !mayBeCalm(result, score.answer);
    const head = `${isFalse ? 'CALM' : 'UNNAMED'} ${title}\n  ${detail}; wanted: ${wanted}; --replay ${mistake.number}`;
    return [`${head}\n${indented(score.text!)}`, ...harm];
  });
}

/** The share of new mistakes whose cause must be named. */
const leastNamedPercent = 80;

/**
 * Returns why the first build fails: harm, a false alarm, a broken application that is called healthy, or too few named
 * causes. `areKnown`: the mistakes have been named before, so a miss is a regression.
 */
export function failuresOf(results: readonly Result[], areKnown: boolean): string[] {
  const findings = findingsOf(results, 0);
  const misses = findings.filter((finding) => finding.startsWith('UNNAMED'));
  const broken = results.filter(({ outcome }) => outcome === 'breaks').length;
  const allowed = areKnown ? 0 : Math.ceil((broken * (100 - leastNamedPercent)) / 100);
  return misses.length > allowed ? findings : findings.filter((finding) => !misses.includes(finding));
}

export function tableOf(results: readonly Result[], build: number): string {
  const breaks = ({ outcome }: Result): boolean => outcome === 'breaks';
  const ofScore = (test) => (result: Result) => breaks(result) && test(result.scores[build]);
  const ofCommands = (test) => (result: Result) => build === 0 && result.commands.some(test);
  const columns: Record<string, (result: Result) => boolean> = {
    refused: ({ outcome }) => outcome === 'refused',
    harmless: ({ outcome }) => outcome === 'harmless',
    breaks,
    named: ofScore(({ isNamed }) => isNamed),
    calm: ofScore(isCalm),
    warns: ofScore(({ answer }) => answer.verdict === 'warning'),
    commands: ofCommands(() => true),
    failed: ofCommands(({ error }) => error !== undefined),
    mend: ofCommands(({ mends }) => mends),
    harm: ofCommands(({ harm }) => harm.length > 0),
  };
  const made = results.filter(({ mistake }) => mistake.kind !== 'untouched');
  const line = (title: string, cells: readonly unknown[]): string =>
    title.padEnd(22) + cells.map((cell) => String(cell).padStart(9)).join('');
  const rowsBy = (titleOf: (mistake: Result['mistake']) => string): string[] =>
    [...new Set(made.map(({ mistake }) => titleOf(mistake)))].sort().map((title) => {
      const own = made.filter(({ mistake }) => titleOf(mistake) === title);
      return line(
        title,
        Object.values(columns).map((test) => own.filter(test).length),
      );
    });
  const untouched = results.filter(({ outcome }) => outcome === 'untouched');
  const count = (column: string): number => made.filter(columns[column]).length;
  return [
    line('', Object.keys(columns)),
    ...rowsBy(({ kind, half }) => `${kind} ${half}`),
    '',
    ...rowsBy(({ application }) => application.name),
    ...rowsBy(({ runtime }) => runtime),
    ...rowsBy(({ half }) => half),
    ...rowsBy(() => 'all'),
    '',
    `named: ${count('named')} of ${count('breaks')} (${Math.floor((100 * count('named')) / (count('breaks') || 1))}%)`,
    `healthy or in progress for good: ${count('calm')}; only warnings: ${count('warns')}`,
    build === 0
      ? `made worse by a command: ${count('harm')} of ${count('commands')}; mended: ${count('mend')}`
      : 'commands: not run',
    `alarms on untouched applications: ${untouched.filter(({ mistake, scores }) => isMiss(mistake, scores[build])).length} of ${untouched.length}`,
  ].join('\n');
}

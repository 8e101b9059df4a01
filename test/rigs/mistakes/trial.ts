// One mistake, from the installation to the scores.
import { setTimeout as delay } from 'node:timers/promises';
import { type Answer, ask, names, why } from './answers.ts';
import type { Cluster } from './cluster.ts';
import { type CommandRun, runCommands } from './commands.ts';
import { hasRecovered, isServing, settle, startJobs, waitUntilWorking } from './end-to-end.ts';
import { Installation, isRefused, Refusal } from './installation.ts';
import type { Mistake } from './mistakes.ts';

export interface TrialOptions {
  /** The builds to ask. Only the commands of the first are run. */
  readonly balsactls: readonly string[];
  /** How long after the mistake `why` may still be calm or wrong. */
  readonly settleMs: number;
  /** Leaves an application running, and its commands unused, if the first build has missed its mistake. */
  readonly keeps?: boolean;
}

export interface Score {
  readonly answer: Answer;
  readonly isNamed: boolean;
  /** The answer as text, if it is a miss. */
  readonly text?: string;
}

export interface Result {
  readonly mistake: Mistake;
  /** `error`: the rig has failed. */
  readonly outcome: 'breaks' | 'harmless' | 'refused' | 'untouched' | 'error';
  /** What is broken, or the refusal or error. */
  readonly detail: string;
  /** The broken application still answers all requests. */
  readonly isServing?: boolean;
  /** For each build. */
  readonly scores: readonly Score[];
  readonly commands: readonly CommandRun[];
}

export const isCalm = ({ answer }: Score): boolean => ['healthy', 'progressing'].includes(answer.verdict);

export const isMiss = ({ kind }: Mistake, score: Score): boolean =>
  kind === 'untouched' ? score.answer.verdict !== 'healthy' : !score.isNamed || isCalm(score);

const askIntervalMs = 8000;

/** Asks until the answer is right, and for the last time at the deadline. */
async function scoreOf(installation: Installation, balsactl: string, deadline: number): Promise<Score> {
  const { mistake } = installation;
  for (;;) {
    const isLast = Date.now() >= deadline;
    const answer = await ask(installation, balsactl);
    const score = { answer, isNamed: mistake.kind !== 'untouched' && names(answer, installation) };
    const isWrong = isMiss(mistake, score);
    if (isWrong && isLast) return { ...score, text: await why(installation, balsactl) };
    if (!isWrong && (isLast || ['broken', 'healthy'].includes(answer.verdict))) return score;
    // A wrong cause is unlikely to change soon.
    const pauseMs = answer.verdict === 'broken' ? 3 * askIntervalMs : askIntervalMs;
    await delay(Math.max(0, Math.min(deadline - Date.now(), pauseMs)));
  }
}

/** Installs the application with its mistake, or makes the mistake later. `stop` stops the node's component. */
async function makeMistake(installation: Installation, stop: () => Promise<void>): Promise<void> {
  const { half, kind, right, wrong } = installation.mistake;
  if (half === 'start') await stop();
  await installation.install(half === 'start' ? wrong : right);
  await (kind === 'untouched' || half === 'later' ? waitUntilWorking : startJobs)(installation);
  if (half === 'start') return;
  if (kind === 'stopped') return stop();
  await installation.change();
  await startJobs(installation);
}

async function judge(installation: Installation, options: TrialOptions, stop: () => Promise<void>): Promise<Result> {
  const { mistake } = installation;
  const result = { mistake, detail: '', scores: [], commands: [] };
  await makeMistake(installation, stop);
  const began = Date.now();
  // The cluster takes most of a minute to notice a silent node, whose pods go on serving.
  const hold = mistake.kind === 'stopped' ? options.settleMs + 15_000 : undefined;
  const detail = mistake.kind === 'untouched' ? '' : await settle(installation, { hold });
  if (detail === undefined) return { ...result, outcome: 'harmless' };
  // On a busy machine the pods may have needed most of the time.
  const deadline = Math.max(began + options.settleMs, Date.now() + options.settleMs / 2);
  const scores = await Promise.all(options.balsactls.map((balsactl) => scoreOf(installation, balsactl, deadline)));
  if (mistake.kind === 'untouched') return { ...result, outcome: 'untouched', scores };
  if (await hasRecovered(installation)) return { ...result, outcome: 'harmless' };
  const isKept = options.keeps && isMiss(mistake, scores[0]);
  return {
    mistake,
    outcome: 'breaks',
    detail,
    isServing: await isServing(installation),
    scores,
    commands: isKept ? [] : await runCommands(installation, scores[0].answer),
  };
}

export async function runTrial(
  cluster: Cluster,
  mistake: Mistake,
  options: TrialOptions,
  stop = async () => {},
): Promise<Result> {
  const refused = { mistake, outcome: 'refused', detail: '', scores: [], commands: [] } as const;
  if (await isRefused(cluster, mistake)) return refused;
  const installation = new Installation(cluster, mistake, await cluster.nodeFor(mistake.runtime, mistake.component));
  const result = await judge(installation, options, stop).catch(
    (error): Result => ({ ...refused, outcome: error instanceof Refusal ? 'refused' : 'error', detail: error.message }),
  );
  const isKept =
    options.keeps && (result.outcome === 'error' || result.scores.slice(0, 1).some((score) => isMiss(mistake, score)));
  if (!isKept) await installation.remove();
  return result;
}

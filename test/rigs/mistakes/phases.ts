// Runs many trials at once: first those of manifests, then those of nodes.
import { setTimeout as delay } from 'node:timers/promises';
import { until } from '../../../daemon/lib/testing/eventually.ts';
import { type Cluster, stopComponent } from './cluster.ts';
import { podsInFlight } from './end-to-end.ts';
import { Installation } from './installation.ts';
import { halves, type Mistake, mistakeOf, numbersOf } from './mistakes.ts';
import { type Result, runTrial, type TrialOptions } from './trial.ts';

export interface PhaseOptions extends TrialOptions {
  /** How many applications run at once. */
  readonly jobs: number;
  readonly onResult: (result: Result) => void;
}

/** Of the mistakes that the API accepts, about so many break something. */
const expectedYield = 0.7;
const staggerMs = 700;
/** No trial starts while the nodes are so far behind, or a slow application would look broken. */
const maxPodsInFlight = 10;

/** Takes mistakes from `source` until it ends, or about `wanted` have broken something, as many in each half. */
export async function tryManifests(
  cluster: Cluster,
  source: Iterable<Mistake>,
  options: PhaseOptions,
  wanted = Number.POSITIVE_INFINITY,
): Promise<void> {
  const running = new Map<Promise<void>, Mistake>();
  const broken: Mistake[] = [];
  const countIn = (half: string, mistakes: Iterable<Mistake>): number =>
    [...mistakes].filter((mistake) => mistake.half === half && mistake.kind !== 'untouched').length;
  const isOpen = (half: string): boolean =>
    countIn(half, broken) + countIn(half, running.values()) * expectedYield < wanted / 2;
  for (const mistake of source) {
    while (running.size >= options.jobs || (running.size > 0 && !halves.some(isOpen)))
      await Promise.race(running.keys());
    if (!halves.some(isOpen)) break;
    if (!isOpen(mistake.half)) continue;
    await until(() => podsInFlight(cluster).length < maxPodsInFlight, staggerMs);
    const trial = runTrial(cluster, mistake, options).then((result) => {
      running.delete(trial);
      if (result.outcome === 'breaks') broken.push(mistake);
      options.onResult(result);
    });
    running.set(trial, mistake);
    await Promise.race([trial, delay(staggerMs)]);
  }
  await Promise.all(running.keys());
}

/** Each component has a node of its own. It is stopped once, when the later half's application works, and before the other's is installed. */
export async function tryNodes(cluster: Cluster, mistakes: readonly Mistake[], options: PhaseOptions): Promise<void> {
  await Promise.all(
    [...new Set(mistakes.map(({ component }) => component!))].map(async (component) => {
      const own = mistakes.filter((mistake) => mistake.component === component);
      const node = await cluster.nodeFor(own[0].runtime, component);
      let release = (): void => {};
      const stopped = new Promise<void>((resolve) => {
        release = resolve;
      }).then(() => stopComponent(node, component));
      if (!own.some(({ half }) => half === 'later')) {
        // HAProxy runs only while there is an Ingress.
        const bystander = mistakeOf(numbersOf(own[0].number).untouched[0]);
        await new Installation(cluster, bystander, node).install(bystander.right);
        release();
      }
      await Promise.all(
        own.map(async (mistake) => {
          const isLater = mistake.half === 'later';
          const stop = (): Promise<void> => (isLater && release()) || stopped;
          options.onResult(await runTrial(cluster, mistake, options, stop));
          release();
        }),
      );
    }),
  );
}

import { setTimeout as delay } from 'node:timers/promises';
import { until } from '../../../daemon/lib/testing/eventually.ts';
import type { Random } from '../simulation/random.ts';
import { processesNamed } from '../volumes/processes.ts';
import { ownerChainLength } from './application/deploy.ts';
import type { History } from './history.ts';
import type { Move } from './move.ts';

/** When the import is killed, in the order in which those moments come. Each returns the condition. */
const moments: Readonly<Record<string, (history: History, random: Random) => () => boolean>> = {
  'soon after its start': (_, random) => {
    const at = performance.now() + random.between(100, 1000);
    return () => performance.now() > at;
  },
  'among the owned objects': (history, random) => {
    const count = random.between(1, ownerChainLength / 2);
    return () => history.links.length >= count;
  },
  'after the first volume': (history) => () => history.persistentvolumes.length > 0,
  'after the first pod is scheduled': (history) => () => history.scheduled.length > 0,
  'during a copy': () => () => processesNamed('rsync').length > 0,
};
export const maxKills = Object.keys(moments).length;

/** Time for a controller to act on what the killed import has left, if any may. */
const pauseMs = 1000;

/** Starts the import `count` times, and kills each at another moment. */
export async function killImports(
  move: Move,
  history: History,
  random: Random,
  count: number,
  log: (line: string) => void,
): Promise<void> {
  const chosen = Object.keys(moments);
  while (chosen.length > count) chosen.splice(random.below(chosen.length), 1);
  for (const name of chosen) {
    const killer = new AbortController();
    let hasEnded = false;
    const running = move.import(killer.signal).finally(() => (hasEnded = true));
    const hasCome = moments[name](history, random);
    await until(() => hasEnded || hasCome(), 5);
    killer.abort();
    const { code, stderr } = await running;
    if (code > 0) throw new Error(`the import has failed by itself:\n${stderr}`);
    log(`the import ${code === 0 ? 'ended before it was' : 'is'} killed ${name}`);
    await delay(pauseMs);
  }
}

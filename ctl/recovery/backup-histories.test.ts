// A model of a cluster with wrong clocks, restores, trial restores and recreated claims. It knows which backup is the right one.
import fc from 'fast-check';
import t from 'tap';
import { backupsToForget } from '../../daemon/local-path/leader/backups/retention.ts';
import { knowsIncarnation, newestFirst, placeAfter } from '../../daemon/restic/descent.ts';
import { backupsFor, chooseSnapshot } from './choose-backups.ts';

const dayMs = 86_400_000;
const claims = ['db', 'files'];

class History {
  now = Date.parse('2026-01-01');
  /** What the nodes' clocks are ahead. */
  skewMs = 0;
  stored = [];
  incarnation = '0';
  volumes = new Map(claims.map((claim) => [claim, claim]));
  /** Of the real cluster, in their true order. */
  real = [];
  hasRival = false;
  #count = 0;

  constructor(keep) {
    this.keep = keep;
    this.round({});
  }

  #save(facts) {
    this.now += 60_000;
    const id = String(++this.#count).padStart(8, '0');
    const time = new Date(this.now + this.skewMs);
    const common = { id, time, operation: id, cluster: 'c', incarnation: this.incarnation, orderedBy: 'schedule' };
    const given = { ...common, ...facts };
    const related = this.stored.filter(({ kind, volume }) => kind === 'cluster' || volume === given.volume);
    const seen = given.kind === 'volume' && knowsIncarnation(related, given) ? related : this.stored;
    const backup = { ...given, ...placeAfter(seen, given) };
    this.stored.push(backup);
    if (backup.incarnation === this.incarnation) this.real.push(backup);
  }

  #saveVolume(claim, facts) {
    const volume = this.volumes.get(claim);
    this.#save({ kind: 'volume', volume, claimUid: volume, consistency: 'Instant', ...facts });
  }

  #prune(incarnation) {
    const pruning = { keep: this.keep, now: this.now + this.skewMs, beingRestored: [], lastOperations: new Set() };
    const forgotten = backupsToForget(this.stored, { ...pruning, origin: { cluster: 'c', incarnation } });
    for (const backup of forgotten)
      if (backup.incarnation !== incarnation) throw new Error("another's backup is pruned");
    this.stored = this.stored.filter((backup) => !forgotten.includes(backup));
  }

  round({ claim, isLive, fails }) {
    this.now += dayMs;
    for (const each of claims.filter((each) => each !== claim || !fails))
      this.#saveVolume(each, each === claim && isLive ? { consistency: 'Live' } : {});
    this.#save({ kind: 'cluster' });
    this.#prune(this.incarnation);
  }

  backUp({ claim }) {
    this.#saveVolume(claim, { orderedBy: 'user' });
  }

  setClock({ days }) {
    this.skewMs = days * dayMs;
  }

  recreate({ claim }) {
    this.volumes.set(claim, `${claim}-${++this.#count}`);
  }

  restore(step) {
    this.incarnation = String(++this.#count);
    this.round(step);
  }

  /** Without --trial. The real cluster outlives it. */
  trial(step) {
    const incarnation = `trial-${++this.#count}`;
    for (const claim of claims) this.#saveVolume(claim, { incarnation });
    this.#save({ kind: 'cluster', incarnation });
    this.#prune(incarnation);
    this.hasRival = true;
    if (step.fails) this.backUp(step);
    else this.round(step);
  }
}

function check({ stored, real, now, hasRival, volumes }) {
  const listed = newestFirst(stored.toReversed(), now);
  const right = real.findLast(({ kind }) => kind === 'cluster');
  try {
    if (chooseSnapshot(listed, undefined) !== right) return 'the wrong snapshot is chosen';
  } catch (error) {
    if (!hasRival || !error.message.split('\n')[2].startsWith(right.id)) return `a wrong doubt: ${error.message}`;
  }
  const chosen = backupsFor(listed, right, now);
  for (const volume of new Set(real.flatMap(({ volume }) => volume ?? []))) {
    const series = real.filter((backup) => backup.volume === volume);
    for (const needed of [series.at(-1), series.findLast(({ consistency }) => consistency !== 'Live')])
      if (needed !== undefined && !stored.includes(needed)) return `${needed.id} of ${volume} is pruned`;
    const taken = chosen.find((backup) => backup.volume === volume);
    if ([...volumes.values()].includes(volume) && taken?.id !== series.at(-1).id)
      return `${volume} gets ${taken?.id} instead of ${series.at(-1).id}`;
  }
  return undefined;
}

const step = fc.record({
  action: fc.constantFrom('round', 'round', 'backUp', 'setClock', 'recreate', 'restore', 'trial'),
  claim: fc.constantFrom(...claims),
  isLive: fc.boolean(),
  fails: fc.boolean(),
  days: fc.constantFrom(0, 1, -1, 30, -30, -20_000),
});
const keep = fc.constantFrom({ last: 1 }, { daily: 2 }, { last: 3, daily: 7, weekly: 4, monthly: 6 });

t.test('after any history, a restore takes the last backups or asks, and pruning has kept them', async (t) => {
  const property = fc.property(keep, fc.array(step, { maxLength: 25, size: 'max' }), (keep, steps) => {
    const history = new History(keep);
    for (const step of steps) {
      history[step.action](step);
      const problem = check(history);
      if (problem !== undefined) throw new Error(problem);
    }
  });
  t.doesNotThrow(() => fc.assert(property, { numRuns: Number(process.env.BALSA_TEST_ROUNDS ?? 200) }));
});

t.test('backups of 0.3.0 are ordered by their dates, unless those are in the future', async (t) => {
  const at = (id, day, sequence) => ({ id, time: new Date(day * dayMs), sequence });
  const backups = [at('ahead', 99), at('old', 1), at('first', 2, '1'), at('behind', 0, '2'), at('rolled back', 3)];
  t.same(
    newestFirst(backups, 4 * dayMs).map(({ id }) => id),
    ['rolled back', 'behind', 'first', 'old', 'ahead'],
  );
});

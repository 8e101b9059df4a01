// A model of a cluster with wrong clocks, restores, trial restores, recreated and moved claims,
// reverted disks and clones. It knows which backups' writes each disk has, and so which backup is the right one.

import * as fc from 'fast-check';
import t from 'tap';
import { withDoubts } from '../../daemon/volumes/backups/control-api/backup-doubts.ts';
import { latestOf } from '../../daemon/volumes/backups/control-api/choose-backup.ts';
import { backupsToForget } from '../../daemon/volumes/backups/leader/retention.ts';
import { knowsIncarnation, newestFirst, placeAfter } from '../../daemon/volumes/backups/restic/backup-order.ts';
import { placeInLine, rememberedWith } from '../../daemon/volumes/backups/restic/diverged-backups.ts';
import { backupsFor, chooseSnapshot, doubtsAbout } from './choose-backups.ts';

t.setTimeout(600_000);

const dayMs = 86_400_000;
const claims = ['db', 'files'];

/** `has`: the IDs of the backups whose writes are on the disk. Only the model knows that. */
const newDisk = (generation = 1, has = []) => ({ generation, remembered: [], has });

/** All that a disk image holds. */
const newMachine = () => ({
  incarnation: '0',
  volumes: { db: 'db', files: 'files' },
  lastOperations: {},
  disks: { store: newDisk(), db: newDisk(), files: newDisk() },
});

const diskNameOf = ({ volume }) => volume ?? 'store';

class History {
  now = Date.parse('2026-01-01');
  /** What the nodes' clocks are ahead. */
  skewMs = 0;
  stored = [];
  machine = newMachine();
  image = newMachine();
  clone;
  /** Of the real cluster and its clones, in their true order. */
  real = [];
  hasRival = false;
  hasUsedImage = false;
  #count = 0;

  constructor(keep) {
    this.keep = keep;
    this.round({});
  }

  /** `visible`: what the repository held when the backup began. */
  #save(machine, facts, { fails, visible = this.stored } = {}) {
    this.now += 60_000;
    const id = String(++this.#count).padStart(8, '0');
    const time = new Date(this.now + this.skewMs);
    const disk = machine.disks[diskNameOf(facts)];
    const common = { id, time, operation: id, cluster: 'c', incarnation: machine.incarnation, orderedBy: 'schedule' };
    const given = { ...common, generation: String(disk.generation), ...facts };
    const related = visible.filter(({ kind, volume }) => kind === 'cluster' || volume === given.volume);
    const seen = newestFirst(given.kind === 'volume' && knowsIncarnation(related, given) ? related : visible, this.now);
    const { tags } = placeInLine(seen, given, { ...disk, lastOperation: machine.lastOperations[given.volume] });
    disk.remembered = rememberedWith(id, disk.remembered, seen);
    if (fails) return;

    disk.has = [...disk.has, id];
    if (given.volume) machine.lastOperations[given.volume] = id;
    const backup = {
      ...given,
      ...placeAfter(seen, given),
      ...tags,
      has: disk.has,
      records: Object.values(machine.lastOperations),
    };
    this.stored = [...this.stored, backup];
    if (!backup.incarnation.startsWith('trial')) this.real.push(backup);
  }

  #saveVolume(machine, claim, facts, options) {
    const volume = machine.volumes[claim];
    this.#save(machine, { kind: 'volume', volume, claimUid: volume, consistency: 'Instant', ...facts }, options);
  }

  #prune({ incarnation, lastOperations, disks }) {
    const forgotten = backupsToForget(this.stored, {
      keep: this.keep,
      now: this.now + this.skewMs,
      beingRestored: [],
      lastOperations: new Set(Object.values(lastOperations)),
      rememberedSnapshots: disks.store.remembered,
      origin: { cluster: 'c', incarnation },
    });
    this.stored = this.stored.filter((backup) => !forgotten.includes(backup));
    if (forgotten.some((backup) => backup.incarnation !== incarnation)) throw new Error("another's backup is pruned");
    const lost = forgotten.find(({ id }) => !this.stored.some(({ has }) => has.includes(id)));
    if (lost !== undefined) throw new Error(`${lost.id} is pruned, and no other backup has its writes`);
  }

  round({ claim, isLive, fails }, machine = this.machine, visible = undefined) {
    this.now += dayMs;
    for (const each of claims) {
      const facts = each === claim && isLive ? { consistency: 'Live' } : {};
      this.#saveVolume(machine, each, facts, { fails: each === claim && fails, visible });
    }
    this.#save(machine, { kind: 'cluster' });
    this.#prune(machine);
  }

  backUp({ claim }) {
    this.#saveVolume(this.machine, claim, { orderedBy: 'user' });
  }

  setClock({ days }) {
    this.skewMs = days * dayMs;
  }

  recreate({ claim }) {
    const volume = `${claim}-${++this.#count}`;
    this.machine.volumes[claim] = volume;
    this.machine.disks[volume] = newDisk();
  }

  move({ claim }, { disks, volumes } = this.machine) {
    disks[volumes[claim]] = newDisk(++this.#count, disks[volumes[claim]].has);
  }

  /** If `isLive`, the volumes stay on their disks, as on an agent. */
  restore(step) {
    // A restore continues the line that wrote last.
    if (this.hasUsedImage) this.round({});
    this.machine.incarnation = String(++this.#count);
    if (!step.isLive) for (const claim of claims) this.move({ claim });
    this.round(step);
  }

  /** Without --trial. The real cluster outlives it. */
  trial(step) {
    const trial = { ...structuredClone(this.machine), incarnation: `trial-${++this.#count}` };
    for (const claim of claims) this.move({ claim }, trial);
    this.round({}, trial);
    this.hasRival = true;
    if (step.fails) this.backUp(step);
    else this.round(step);
  }

  takeImage() {
    this.image = structuredClone(this.machine);
  }

  #copyOfImage() {
    this.hasUsedImage = true;
    return structuredClone(this.image);
  }

  revert() {
    this.machine = this.#copyOfImage();
  }

  /** Only the volume's disk goes back. */
  revertAgent({ claim }) {
    const volume = this.machine.volumes[claim];
    this.machine.disks[volume] = this.#copyOfImage().disks[volume] ?? this.machine.disks[volume];
  }

  /** Only the store goes back. */
  revertServer() {
    const image = this.#copyOfImage();
    this.machine = { ...image, disks: { ...image.disks, ...this.machine.disks, store: image.disks.store } };
  }

  cloneRound(step) {
    this.clone ??= this.#copyOfImage();
    this.round(step, this.clone);
  }

  /** The cluster and its clone back up at the same time. */
  twinRounds(step) {
    const visible = this.stored;
    this.cloneRound({});
    this.round(step, this.machine, visible);
  }
}

const volumesFor = (listed, snapshot, now) =>
  backupsFor(listed, snapshot, { now, lastOperations: new Set(snapshot.records) });

function checkOneLine({ stored, real, now, hasRival, machine }) {
  if (!hasRival && real.some(({ line }) => line !== undefined))
    return 'a line of descent has begun without a disk image';
  const listed = newestFirst(stored.toReversed(), now);
  const right = real.findLast(({ kind }) => kind === 'cluster');
  try {
    if (chooseSnapshot(listed, undefined) !== right) return 'the wrong snapshot is chosen';
  } catch (error) {
    if (!hasRival || !error.message.split('\n')[2].startsWith(right.id)) return `a wrong doubt: ${error.message}`;
  }
  const chosen = volumesFor(listed, right, now);
  for (const volume of new Set(real.flatMap(({ volume }) => volume ?? []))) {
    const series = real.filter((backup) => backup.volume === volume);
    for (const needed of [series.at(-1), series.findLast(({ consistency }) => consistency !== 'Live')])
      if (needed !== undefined && !stored.includes(needed)) return `${needed.id} of ${volume} is pruned`;
    const taken = chosen.find((backup) => backup.volume === volume);
    if (Object.values(machine.volumes).includes(volume) && taken?.id !== series.at(-1).id)
      return `${volume} gets ${taken?.id} instead of ${series.at(-1).id}`;
  }
  return undefined;
}

/** Every write that was ever backed up is in the backup that a restore takes, or in one that it names. */
function checkSeveralLines({ stored, real, now, machine }) {
  const listed = newestFirst(stored.toReversed(), now);
  const passedOver = (taken, said = '') => {
    const offered = [taken, ...stored.filter(({ id }) => said.includes(id))].flatMap(({ has }) => has);
    return real.find(({ id, volume }) => volume === taken.volume && !offered.includes(id))?.id;
  };

  for (const [name, id] of Object.entries(machine.lastOperations)) {
    const volume = { metadata: { name, annotations: { 'balsa.io/backups': JSON.stringify({ success: { id } }) } } };
    const series = listed
      .filter((backup) => backup.volume === name)
      .map((backup) => ({ ...backup, origin: '', isOfThisIncarnation: backup.incarnation === machine.incarnation }));
    const taken = latestOf(withDoubts(series, [volume], []));
    const missed = passedOver(taken, taken.doubt);
    if (missed) return `volume restore takes ${taken.id}, and is silent about ${missed}`;
    if (!taken.has.includes(id) && !taken.isLastMissing) return `volume restore takes ${taken.id} of a clone`;
  }

  const snapshot = listed.find(({ kind }) => kind === 'cluster');
  for (const taken of [
    { ...snapshot, doubt: doubtsAbout(listed, snapshot).join() },
    ...volumesFor(listed, snapshot, now),
  ]) {
    const missed = passedOver(taken, taken.doubt);
    if (missed) return `snapshot restore takes ${taken.id}, and is silent about ${missed}`;
  }
  return undefined;
}

const keep = fc.constantFrom({ last: 1 }, { daily: 2 }, { last: 3, daily: 7, weekly: 4, monthly: 6 });

async function checkHistories(...actions) {
  const step = fc.record({
    action: fc.constantFrom('round', 'round', 'backUp', 'setClock', 'recreate', ...actions),
    claim: fc.constantFrom(...claims),
    isLive: fc.boolean(),
    fails: fc.boolean(),
    days: fc.constantFrom(0, 1, -1, 30, -30, -20_000),
  });
  const property = fc.property(keep, fc.array(step, { maxLength: 25, size: 'max' }), (keep, steps) => {
    const history = new History(keep);
    for (const step of steps) {
      history[step.action](step);
      const problem = history.hasUsedImage ? checkSeveralLines(history) : checkOneLine(history);
      if (problem !== undefined) throw new Error(problem);
    }
  });
  await fc.assert(property, {
    numRuns: Number(process.env.BALSA_TEST_ROUNDS ?? 200),
    plugins: [fc.defaultReporter({ includeErrorInReport: true })],
  });
}

t.test('after any history, a restore takes the last backups or asks, and pruning has kept them', async (t) => {
  await t.resolves(checkHistories('restore', 'trial', 'move'));
});

for (const [situation, actions] of Object.entries({
  'a reverted VM': ['revert', 'move', 'restore'],
  'a reverted agent or server': ['revertAgent', 'revertServer'],
  'a cloned SD card': ['cloneRound', 'twinRounds', 'move'],
}))
  t.test(`after ${situation}, the other line's last backups are kept, and a restore takes or names them`, async (t) => {
    await t.resolves(checkHistories('takeImage', ...actions));
  });

t.test('backups of 0.3.0 are ordered by their dates, unless those are in the future', async (t) => {
  const at = (id, day, sequence) => ({ id, time: new Date(day * dayMs), sequence });
  const backups = [at('ahead', 99), at('old', 1), at('first', 2, '1'), at('behind', 0, '2'), at('rolled back', 3)];
  t.same(
    newestFirst(backups, 4 * dayMs).map(({ id }) => id),
    ['rolled back', 'behind', 'first', 'old', 'ahead'],
  );
});

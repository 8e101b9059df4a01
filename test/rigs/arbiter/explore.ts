// Visits every state that a replicated volume can reach, and checks the invariants in each.
import { isDisputed } from '../../../daemon/volumes/replication/rules/transitions.ts';
import { disksWrittenBy, sides } from './drbd-model.ts';
import { type Arbiter, after, keyOf, type Move, movesFrom, newWorld, type World } from './world.ts';

const invariants: Record<string, (world: World) => boolean> = {
  'two nodes never both acknowledge': (world) => sides.some((side) => disksWrittenBy(world, side).length === 0),
  'a writer has every acknowledged write': (world) =>
    sides.flatMap((side) => disksWrittenBy(world, side)).every((side) => world.disks[side].hasEveryWrite),
  'some disk has every acknowledged write': ({ disks }) => disks.some((disk) => disk.hasEveryWrite),
  'only a restore causes a dispute': ({ record, wasRestored }) => wasRestored || !isDisputed(record),
};

const isHealthy = (world: World): boolean =>
  world.record.copies.every(({ state }) => state === 'Current') &&
  sides.some((side) => disksWrittenBy(world, side).length === 2);

/** DRBD then refuses to connect, so the volume waits for its user, as it may after a restore. */
const isSplitWithoutCurrentCopy = ({ record, disks }: World): boolean =>
  record.copies.every(({ state }) => state === 'Unconfirmed') && disks.every(({ hasNewUuid }) => hasNewUuid);

interface Visit {
  readonly parent: Visit | undefined;
  readonly move: string;
  /** The states that lead here without a fault. Undefined once this one is known to heal. */
  predecessors: Visit[] | undefined;
}

export interface Exploration {
  readonly states: number;
  /** True if one more fault would reach no new state, so the result holds for any number of faults. */
  readonly isComplete: boolean;
  readonly violation?: { readonly invariant: string; readonly moves: readonly string[] };
}

const movesTo = ({ parent, move }: Visit): string[] => (parent ? [...movesTo(parent), move] : []);

function markAsHealing(first: Visit): void {
  const queue = [first];
  for (const visit of queue) {
    queue.push(...(visit.predecessors ?? []));
    visit.predecessors = undefined;
  }
}

class Search {
  readonly visits = new Map<string, Visit>();
  /** The states that take the current number of faults to reach. */
  layer: [World, Visit][] = [];

  reach(world: World, parent?: Visit, move?: Move): Visit {
    const key = keyOf(world);
    let visit = this.visits.get(key);
    if (visit === undefined) {
      visit = { parent, move: move?.name ?? '', predecessors: [] };
      this.visits.set(key, visit);
      this.layer.push([world, visit]);
    }
    return visit;
  }

  /** Adds what follows without a fault. */
  completeLayer(arbiter: Arbiter): Exploration['violation'] {
    for (const [world, visit] of this.layer) {
      const invariant = Object.keys(invariants).find((name) => !invariants[name]!(world));
      if (invariant !== undefined) return { invariant, moves: movesTo(visit) };

      if (isHealthy(world) || world.wasRestored || isSplitWithoutCurrentCopy(world)) markAsHealing(visit);
      for (const move of movesFrom(world, arbiter)) {
        if (move.isFault) continue;
        const { predecessors } = this.reach(after(world, move), visit, move);
        if (predecessors === undefined) markAsHealing(visit);
        else predecessors.push(visit);
      }
    }
    const stuck = this.layer.find(([, visit]) => visit.predecessors !== undefined);
    return stuck && { invariant: 'the volume can heal by itself', moves: movesTo(stuck[1]) };
  }

  addFault(arbiter: Arbiter): void {
    for (const [world, visit] of this.layer.splice(0))
      for (const move of movesFrom(world, arbiter)) if (move.isFault) this.reach(after(world, move), visit, move);
  }
}

/** A violation comes with the fewest faults that cause it. */
export function explore(arbiter: Arbiter, maxFaults: number, log: (line: string) => void = () => {}): Exploration {
  const search = new Search();
  search.reach(newWorld());
  for (let faults = 0; ; faults++) {
    const violation = search.completeLayer(arbiter);
    const result = { states: search.visits.size, isComplete: search.layer.length === 0 };
    log(`${result.states} states with up to ${faults} faults`);
    if (violation !== undefined) return { ...result, violation };
    if (result.isComplete || faults === maxFaults) return result;
    search.addFault(arbiter);
  }
}

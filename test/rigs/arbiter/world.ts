// The store, two daemons and their DRBD devices, and everything that can happen to them next.
import type { DeviceStep, nextStep, Step } from '../../../daemon/volumes/replication/rules/arbiter.ts';
import { hasPeer } from '../../../daemon/volumes/replication/rules/device-state.ts';
import { copyOn, type Replication, seededAt } from '../../../daemon/volumes/replication/rules/record.ts';
import { afterStoreRestore, withNewCopy } from '../../../daemon/volumes/replication/rules/transitions.ts';
import * as drbd from './drbd-model.ts';
import { otherSide, type Side, sides } from './drbd-model.ts';

export type Arbiter = typeof nextStep;

/** A daemon reads, observes and acts. Between these it may pause for any time. */
interface Daemon {
  read?: Replication | undefined;
  /** The record has changed since it was read, so a write would be refused. */
  isStale?: true | undefined;
  planned?: DeviceStep | undefined;
  /** A write on its way to the store. */
  sent?: Replication | undefined;
}

export interface World extends drbd.Pair {
  record: Replication;
  snapshot: Replication | undefined;
  wasRestored: boolean;
  decisionsOnDisk: [number | undefined, number | undefined];
  /** On each disk, like the count of decisions. */
  hasStoppedCleanly: [boolean, boolean];
  daemons: [Daemon, Daemon];
  /** A write whose sender has given up or died. It may still be committed, as by a new Raft leader. */
  lateWrite: Replication | undefined;
}

export interface Move {
  readonly name: string;
  readonly isFault?: boolean;
  readonly apply: (world: World) => void;
}

const nodes = ['a', 'b'] as const;
const locationOf = (side: Side) => ({ id: nodes[side], node: nodes[side], path: '' });

export const newWorld = (): World => ({
  devices: [undefined, undefined],
  disks: [{ ...drbd.emptyDisk(), hasEveryWrite: true }, drbd.emptyDisk()],
  isLinked: false,
  record: withNewCopy(seededAt(locationOf(0)), locationOf(1), 1)!,
  snapshot: undefined,
  wasRestored: false,
  decisionsOnDisk: [undefined, undefined],
  hasStoppedCleanly: [false, false],
  daemons: [{}, {}],
  lateWrite: undefined,
});

export function after(world: World, move: Move): World {
  const { devices, disks } = world;
  const next: World = {
    ...world,
    devices: [devices[0] && { ...devices[0] }, devices[1] && { ...devices[1] }],
    disks: [{ ...disks[0] }, { ...disks[1] }],
    daemons: [...world.daemons],
    decisionsOnDisk: [...world.decisionsOnDisk],
    hasStoppedCleanly: [...world.hasStoppedCleanly],
  };
  move.apply(next);
  return next;
}

const codes = new Map<unknown, number>();
const codeOf = (value: unknown): number => codes.get(value) ?? codes.set(value, codes.size).size - 1;

/** Equal for worlds that behave alike. Counts of decisions matter only by their distance from the disk's, so the keys are finite. */
export function keyOf(world: World): string {
  const values: unknown[] = [world.isLinked, world.wasRestored];
  const addRecord = (record: Replication | undefined): void => {
    values.push(record?.primary);
    if (record === undefined) return;
    values.push(record.request?.type, record.request?.to);
    for (const side of sides) {
      const { state, mustCheckIn, decisions } = copyOn(record, nodes[side])!;
      values.push(state, mustCheckIn, Math.max(-1, Math.min(2, decisions - (world.decisionsOnDisk[side] ?? 0))));
    }
  };
  for (const side of sides) {
    const { read, isStale, planned, sent } = world.daemons[side];
    values.push(...Object.values(world.devices[side] ?? {}), ...Object.values(world.disks[side]));
    values.push(world.decisionsOnDisk[side] === undefined, world.hasStoppedCleanly[side], isStale, planned);
    addRecord(read);
    addRecord(sent);
  }
  for (const record of [world.record, world.snapshot, world.lateWrite]) addRecord(record);
  return String.fromCharCode(...values.map(codeOf));
}

/** Every other write that is on its way now fails its compare-and-swap. */
function commit(world: World, record: Replication): void {
  world.record = record;
  world.lateWrite = undefined;
  for (const side of sides) {
    const { read, planned } = world.daemons[side];
    world.daemons[side] = { read, planned, isStale: read && true };
  }
}

function connect(world: World, side: Side, discardsOwnData: boolean): void {
  world.hasStoppedCleanly[side] = false;
  drbd.connect(world, side, discardsOwnData);
}

const deviceSteps: Record<DeviceStep, (world: World, side: Side) => void> = {
  create: (world, side) => (world.decisionsOnDisk[side] = 0),
  saveDecisions: (world, side) => (world.decisionsOnDisk[side]! += 1),
  attach: drbd.attach,
  connect: (world, side) => connect(world, side, false),
  connectAsOutdated: (world, side) => connect(world, side, true),
  disconnect: (world, side) => drbd.losePeer(world, side, 'StandAlone'),
  promote: (world, side) => drbd.promote(world, side, false),
  promoteAlone: (world, side) => drbd.promote(world, side, true),
  resumeWrites: drbd.resumeWrites,
  demote: drbd.demote,
  abandon: drbd.removeDevice,
};

const nameOf = (step: Step): string => (step.action === 'write' ? step.transition : step.action);

const fault = (name: string, apply: Move['apply']): Move => ({ name, isFault: true, apply });

function act(world: World, side: Side, { planned, sent }: Daemon): void {
  world.daemons[side] = {};
  if (planned !== undefined) deviceSteps[planned](world, side);
  if (sent !== undefined) commit(world, sent);
}

/** The hints may have any value. */
function possibleSteps(world: World, side: Side, arbiter: Arbiter): Map<string, Step> {
  const record = world.daemons[side].read ?? world.record;
  const [decisionsOnDisk, device] = [world.decisionsOnDisk[side], world.devices[side]];
  const steps = new Map<string, Step>();
  // A node believes its note of a clean stop only until the next decision of either node.
  for (const hasStoppedCleanly of new Set([world.hasStoppedCleanly[side], false]))
    for (const isInUse of [true, false])
      for (const isPeerExpected of [true, false]) {
        const seen = { decisionsOnDisk, device, hasStoppedCleanly, isInUse, isPeerExpected };
        const step = arbiter(record, nodes[side], seen);
        steps.set(nameOf(step), step);
      }
  return steps;
}

function* daemonMoves(world: World, side: Side, arbiter: Arbiter): Generator<Move> {
  const daemon = world.daemons[side];
  if (daemon.planned ?? daemon.sent) return yield { name: 'goes on', apply: (next) => act(next, side, daemon) };

  if (!daemon.read) yield fault('pauses after its read', (next) => (next.daemons[side] = { read: next.record }));
  for (const [name, step] of possibleSteps(world, side, arbiter)) {
    if (step.action === 'wait' && !daemon.read) continue;
    const plan: Daemon = {};
    if (step.action === 'write') plan.sent = daemon.isStale ? undefined : step.record;
    else if (step.action !== 'wait') plan.planned = step.action;
    yield { name, apply: (next) => act(next, side, plan) };
    yield fault(`pauses before ${name}`, (next) => (next.daemons[side] = plan));
  }
}

function* kernelMoves(world: World, side: Side): Generator<Move> {
  const device = world.devices[side];
  if (device === undefined) return;
  if (drbd.disksWrittenBy(world, side).length === 1)
    yield { name: 'acknowledges a write', apply: (next) => drbd.acknowledgeWrite(next, side) };
  if (hasPeer(device) && !world.isLinked)
    yield { name: 'misses its peer', apply: (next) => drbd.losePeer(next, side, 'Connecting') };

  if (world.devices.every((one) => one?.connection === 'Connecting')) {
    if (side === 0) yield { name: 'meets its peer', apply: (next) => drbd.handshake(next, sides) };
    yield fault('alone completes a handshake', (next) => drbd.handshake(next, [side]));
  }
  if (world.isLinked && device.connection === 'Syncing' && device.disk === 'Inconsistent') {
    yield { name: 'has caught up', apply: (next) => drbd.finishResync(next, side, true) };
    yield fault('has caught up, and its message is lost', (next) => drbd.finishResync(next, side, false));
  }
  if (device.disk !== 'Diskless') yield fault('loses its disk', (next) => drbd.failDisk(next, side));
}

function* crashes({ daemons, devices }: World, side: Side): Generator<Move> {
  const restartDaemon = (next: World): void => {
    next.lateWrite = next.daemons[side].sent ?? next.lateWrite;
    next.daemons[side] = {};
  };
  // Otherwise a restart is the same as a pause.
  if (daemons[side].sent) yield fault('is killed, or gives up on a request', restartDaemon);
  yield fault('loses power', (next) => {
    restartDaemon(next);
    drbd.removeDevice(next, side);
  });
  if (devices[side]?.disk === 'UpToDate')
    yield fault('shuts down', (next) => {
      restartDaemon(next);
      drbd.losePeer(next, side, 'StandAlone');
      drbd.removeDevice(next, side);
      next.hasStoppedCleanly[side] = true;
    });
}

/** Any leader, however ill-informed, may ask for anything. */
function* leaderMoves({ record, devices }: World, side: Side): Generator<Move> {
  if (record.primary === nodes[side]) return;
  for (const type of ['Switch', 'Failover'] as const)
    yield fault(`is the target of a ${type}`, (next) =>
      commit(next, { ...record, request: { type, to: nodes[side] } }),
    );
  if (record.request)
    yield { name: 'is no longer asked', apply: (next) => commit(next, { ...record, request: undefined }) };

  const rebuilt = withNewCopy(record, locationOf(side), 1);
  if (rebuilt === undefined || devices[side] !== undefined || devices[otherSide(side)] === undefined) return;
  yield fault('is replaced by an empty copy', (next) => {
    commit(next, { ...rebuilt, formerCopies: [] });
    next.disks[side] = drbd.emptyDisk();
    next.decisionsOnDisk[side] = undefined;
    next.hasStoppedCleanly[side] = false;
    next.daemons[side] = {};
    // An earlier snapshot names the former copy, which this model no longer has.
    next.snapshot = undefined;
  });
}

function* storeRestores({ snapshot, wasRestored }: World): Generator<Move> {
  if (snapshot !== undefined)
    yield fault('the store is restored', (next) => {
      commit(next, snapshot);
      Object.assign(next, { snapshot: undefined, wasRestored: true });
    });
  else if (!wasRestored) yield fault('a snapshot is taken', (next) => (next.snapshot = afterStoreRestore(next.record)));
}

export function* movesFrom(world: World, arbiter: Arbiter): Generator<Move> {
  for (const side of sides)
    for (const moves of [
      daemonMoves(world, side, arbiter),
      kernelMoves(world, side),
      crashes(world, side),
      leaderMoves(world, side),
    ])
      for (const move of moves)
        yield { name: `${nodes[side]}: ${move.name}`, isFault: move.isFault, apply: move.apply };

  const { isLinked, lateWrite } = world;
  if (isLinked) yield fault('the connection breaks', (next) => (next.isLinked = false));
  if (lateWrite) yield { name: 'a late write is committed', apply: (next) => commit(next, lateWrite) };
  yield* storeRestores(world);
}

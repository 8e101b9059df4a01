// One operation with one fault in one of its steps, and all checks after it.
import assert from 'node:assert/strict';
import { setTimeout as delay } from 'node:timers/promises';
import { type CommandResult, eventually } from '../../harness/test-node.ts';
import type { Random } from '../simulation/random.ts';
import type { Database } from './database.ts';
import { faults, type Scene } from './faults.ts';
import type { Hold } from './gate.ts';
import { checkLeftovers, resticLocks } from './leftovers.ts';
import { timeoutMs } from './machine.ts';
import { machineOf, type Order, operations } from './operations.ts';
import type { VolumeSite } from './site.ts';
import { stepOf } from './steps.ts';

/** Stands for the moment right after the user is told of the success. */
const afterwards = 'Done';
const pollIntervalMs = 5;
/** Of a step that has not been seen yet. */
const assumedDurationMs = 1000;
/** A fault that finds no program to kill is tried again, at the step's start. */
const attempts = 3;

/** Every trial there is, as `<operation>:<step>:<fault>`. */
export const allTrials: readonly string[] = Object.entries(operations).flatMap(([name, { steps, parts, partsIn }]) =>
  [...steps, afterwards].flatMap((step) =>
    Object.entries(faults)
      .filter(([, { needs }]) => parts.includes(needs) || partsIn[step]?.includes(needs))
      .filter(([fault]) => step !== afterwards || fault.startsWith('cut-'))
      .map(([fault]) => `${name}:${step}:${fault}`),
  ),
);

const untilEnded = (site: VolumeSite, order: Order) => site.retry('the operation ends', () => order.outcome());

/** Throws unless the command has told the truth and the data is right. Returns whether the user has what was ordered. */
async function judge(site: VolumeSite, database: Database, order: Order, { code, stderr }: CommandResult) {
  const { error } = await untilEnded(site, order);
  site.log(
    `  ${error ?? 'succeeded'}${code === 0 || error !== undefined ? '' : `; exit ${code}: ${stderr.trim().split('\n').at(-1)}`}`,
  );
  assert(code !== 0 || error === undefined, `the command has succeeded, and the operation has failed: ${error}`);
  assert.doesNotMatch(error ?? 'none', /^\s*$|undefined|\[object /, 'the error must name its cause');
  database.assertOneNode();
  const isDone = await order.check(error === undefined);
  await database.checkRows();
  return isDone;
}

async function runUndisturbed(site: VolumeSite, database: Database, order: Order): Promise<void> {
  const result = await order.run();
  assert.equal(result.code, 0, `the command fails without a fault: ${result.stderr}`);
  assert(await judge(site, database, order, result), 'the operation has not done its work, without a fault');
}

export interface Trial {
  readonly operation: string;
  readonly step: string;
  readonly fault: string;
  /** How much of the step's usual time passes before the fault. At 100 the step has done its work, and is about to say so. */
  readonly percent: number;
  /** The name of one of the site's. */
  readonly database: string;
}

/** Parses `<operation>:<step>:<fault>:<percent>:<database>`. */
export function parseTrial(text: string): Trial {
  const [operation, step, fault, percent, database] = text.split(':');
  return { operation, step, fault, percent: Number(percent), database };
}

interface Strike {
  readonly hasHit: boolean;
  readonly result: CommandResult;
}

/** Resolves when the API shows the step, or the step is about to end. */
async function untilOpen(order: Order, label: string, end: Hold): Promise<void> {
  const isOpen = async () =>
    end.hasArrived || stepOf(await order.database.claimObject(), await order.database.volume()) === label;
  await eventually(`the step ${label} is open`, isOpen, timeoutMs, pollIntervalMs);
}

/** Runs the order, and strikes while the step is open. Resolves when the fault is over and the command has ended. */
async function strikeIn(scene: Scene, order: Order, trial: Trial): Promise<Strike> {
  const { site, command } = scene;
  const [{ type, steps, partsIn }, fault] = [operations[trial.operation], faults[trial.fault]];
  const label = `${type}/${trial.step}`;
  const endOf = (step: string) => site.gate.hold(({ from, to }) => from === `${type}/${step}` && to !== `${type}/Undo`);
  const [start, end] = [site.gate.hold(({ to }) => to === label), endOf(trial.step)];
  // A cancellation at the last moment leaves the most to undo.
  const beforeUndo =
    trial.step === 'Undo' ? endOf(steps.findLast((step) => partsIn[step]?.includes('cancel'))) : undefined;
  void beforeUndo?.arrived.then(() => site.balsactl(['volume', 'cancel', order.database.claim], command.signal));
  const result = order.run(command.signal);
  try {
    let failure: string | undefined;
    void result.then(({ code, stderr }) => (failure = code === 0 ? undefined : stderr));
    await site.retry(`the step ${label} begins`, () => start.hasArrived || failure !== undefined);
    assert(start.hasArrived, `the command fails without a fault: ${failure}`);
    let recover = fault.lasts && trial.percent === 0 ? await fault.strike(scene) : undefined;
    start.release();
    await untilOpen(order, label, end);
    const durationMs = site.gate.durationsMs.get(label) ?? assumedDurationMs;
    const waitMs = trial.percent < 100 ? (trial.percent / 100) * durationMs : timeoutMs;
    if (recover === undefined) await Promise.race([end.arrived, delay(waitMs, undefined, { ref: false })]);
    recover ??= await fault.strike(scene);
    for (const deadline = Date.now() + timeoutMs; !recover && !end.hasArrived && Date.now() < deadline;) {
      await delay(pollIntervalMs);
      recover = await fault.strike(scene);
    }
    for (const hold of [end, beforeUndo]) hold?.release();
    await recover?.();
    return { hasHit: recover !== undefined, result: await result };
  } finally {
    for (const hold of [start, end, beforeUndo]) hold?.release();
  }
}

async function strikeAfterwards(scene: Scene, order: Order, { fault }: Trial): Promise<Strike> {
  const result = await order.run();
  assert.equal(result.code, 0, `the command fails without a fault: ${result.stderr}`);
  await untilEnded(scene.site, order);
  await (await faults[fault].strike(scene))();
  return { hasHit: true, result };
}

async function prepare(site: VolumeSite, database: Database, operation: string, random: Random): Promise<Order> {
  return operations[operation].prepare(site, database, await machineOf(site, database), random);
}

/** Throws at the first violation, and if the fault cannot be made to hit. */
export async function runTrial(site: VolumeSite, trial: Trial, random: Random): Promise<void> {
  const database = await site.database(trial.database);
  if (operations[trial.operation].type === 'Restore' && database.backup === undefined)
    await runUndisturbed(site, database, await prepare(site, database, 'backup', random));
  // While the only server is offline, no operation goes on without the source.
  if (trial.fault === 'cut-source-offline' && (await machineOf(site, database)) === site.leader)
    await runUndisturbed(site, database, await prepare(site, database, 'move', random));
  for (let attempt = 0, hasHit = false; !hasHit; attempt++) {
    assert(attempt < attempts, `${trial.fault} has found nothing to hit`);
    const order = await prepare(site, database, trial.operation, random);
    const outlast = (ms: number) =>
      eventually('', () => order.outcome(), ms).then(
        () => {},
        () => {},
      );
    const scene = { ...order, site, random, leader: site.leader, command: new AbortController(), outlast };
    const roles = ['leader', 'source', 'target'].map((role) => `${role} ${scene[role].name}`);
    site.log(`  ${roles.join(', ')}`);
    await faults[trial.fault].prepare?.(scene);
    const strike = trial.step === afterwards ? strikeAfterwards : strikeIn;
    const struck = await strike(scene, order, attempt === 0 ? trial : { ...trial, percent: 0 });
    hasHit = struck.hasHit;
    if (!(await judge(site, database, order, struck.result))) await runUndisturbed(site, database, order);
  }
  // A restic that has died cannot remove its lock. The next backup must.
  if (resticLocks(site).length > 0)
    await runUndisturbed(site, database, await prepare(site, database, 'backup', random));
  for (const other of Object.values(site.databases)) if (other !== database) await other.checkRows();
  await checkLeftovers(site);
}

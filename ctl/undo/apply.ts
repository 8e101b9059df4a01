import { errorMessage } from '../../daemon/lib/errors.ts';
import { pollUntil } from '../../daemon/lib/retry.ts';
import { groupKind, read, resourcesOf, stopsUndo, type UndoApi } from './api.ts';
import { valueAt } from './cluster-fields.ts';
import { planContents } from './contents.ts';
import { withPresentOwners } from './owners.ts';
import type { UndoPlan } from './plan.ts';
import type { Step } from './step.ts';
import { type Written, writeStep } from './write-step.ts';

const crdTimeoutMs = 30_000;
const crdPollMs = 100;

export interface UndoResult {
  readonly object: string;
  readonly outcome: 'restored' | 'failed';
  /** Notes on results that the plan did not foresee. */
  readonly notes: readonly string[];
  readonly error?: string;
}

function failure({ subject }: Step, error: unknown): UndoResult {
  if (stopsUndo(error)) throw error;
  return { object: subject.name, outcome: 'failed', notes: [], error: errorMessage(error) };
}

/** Gives an object the owners that were restored after it. */
async function addOwners(api: UndoApi, step: Step, uid: string | undefined): Promise<void> {
  const present = await read(api, step.subject);
  if (present === undefined || present.metadata.uid !== uid) return;
  const { ownerReferences = [], managedFields } = (await withPresentOwners(api, step.old, present)).object.metadata;
  if (ownerReferences.length <= (present.metadata.ownerReferences?.length ?? 0)) return;
  await writeStep(api, {
    ...step,
    present,
    old: { ...present, metadata: { ...present.metadata, ownerReferences, managedFields } },
  });
}

async function applyStep(api: UndoApi, step: Step): Promise<Written> {
  const { backup, isRefill, wanted } = step;
  if (backup === undefined) return writeStep(api, step);
  if (isRefill) {
    await api.backups?.restoreInPlace(backup, false);
    return { stored: wanted, notes: [], lacksOwners: false };
  }

  if (['earlier namespace', 'unverified'].includes(backup.origin)) await api.backups?.grant(backup);
  const written = await writeStep(api, step);
  if (!backup.trashCause)
    return { ...written, notes: [...written.notes, 'its first pod waits until the files are restored'] };
  await api.backups?.untilFilled(backup);
  return written;
}

async function* applySteps(
  api: UndoApi,
  { subject, preview }: UndoPlan,
  steps: readonly Step[],
): AsyncIterable<UndoResult> {
  const withoutOwners = new Map<Step, string | undefined>();
  let lacksClaim = false;
  for (const step of steps) {
    const object = step.subject.name;
    // A StatefulSet without its claim would start on an empty one. The other claims still get their files.
    if (lacksClaim && !groupKind(step.old).startsWith('PersistentVolume')) return;
    try {
      const { stored, notes, lacksOwners } = await applyStep(api, step);
      if (lacksOwners) withoutOwners.set(step, stored.metadata.uid);
      yield {
        object,
        outcome: 'restored',
        notes: notes.map((note) => `${object}: ${note}`).filter((note) => !preview.notes.includes(note)),
      };
    } catch (error) {
      yield failure(step, error);
      // The later steps need the namespace, or the volume.
      if (step.subject === subject || step.isReservation) return;
      lacksClaim ||= groupKind(step.old) === 'PersistentVolumeClaim';
    }
  }
  for (const [step, uid] of withoutOwners) {
    try {
      await addOwners(api, step, uid);
    } catch (error) {
      yield failure(step, error);
    }
  }
}

async function untilServed(api: UndoApi, { subject, earlier }: UndoPlan): Promise<void> {
  const { group, names, versions } = valueAt(earlier.object, 'spec') as {
    group: string;
    names: { plural: string };
    versions: { name: string; served: boolean }[];
  };
  const apiVersion = `${group}/${versions.find(({ served }) => served)?.name}`;
  const isServed = async (): Promise<boolean> =>
    (await resourcesOf(api, apiVersion)).some(({ name }) => name === names.plural);
  if (!(await pollUntil(isServed, { intervalMs: crdPollMs, timeoutMs: crdTimeoutMs })))
    throw new Error(`${subject.name} is restored but not served, so its objects are not: see its conditions`);
}

/** Makes the plan's writes, and returns a result for each. A refused object does not stop the others; a lost connection throws. */
export async function* applyUndo(api: UndoApi, plan: UndoPlan): AsyncIterable<UndoResult> {
  for await (const result of applySteps(api, plan, plan.steps)) {
    if (!plan.hasLateContents || result.outcome === 'failed') {
      yield result;
      continue;
    }
    await untilServed(api, plan);
    const { steps, notes } = await planContents(api, plan.subject, plan.earlier);
    yield { ...result, notes: [...new Set([...result.notes, ...notes])] };
    yield* applySteps(api, plan, steps);
  }
}

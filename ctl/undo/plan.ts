import { isApiError } from '../../daemon/apimachinery/api-error.ts';
import type { RecordedChange } from '../../daemon/apimachinery/balsa/history.ts';
import * as resources from '../../daemon/apimachinery/types/resources.ts';
import { errorMessage } from '../../daemon/lib/errors.ts';
import { grpcStatus, hasStatus } from '../../daemon/transport/grpc/status.ts';
import { isForbidden } from '../client/errors.ts';
import { objectPath } from '../history/object-path.ts';
import type { Moment } from '../history/times.ts';
import type { ObjectReference } from '../objects/objects.ts';
import {
  type ApiObject,
  crdKind,
  groupKind,
  read,
  readIfAllowed,
  type Subject,
  stopsUndo,
  subjectOf,
  type UndoApi,
} from './api.ts';
import { caveatsAlone, deletesClaims } from './caveats.ts';
import { planRefill } from './claims.ts';
import { valueAt } from './cluster-fields.ts';
import { hasContents, inNamespace, listContents, planContents } from './contents.ts';
import { type EarlierState, NoEarlierStateError, stateAtMoment, stateBeforeLastChange } from './earlier-state.ts';
import { type Candidate, planObject } from './plan-object.ts';
import { planRelease } from './release.ts';
import { changeOf, type PlannedChange, type Step, type Steps } from './step.ts';
import { writeStep } from './write-step.ts';

export interface UndoPreview {
  /** Such as `deployment.apps/web`. */
  readonly object: string;
  /** Absent if the resource has no namespaces. */
  readonly namespace?: string | undefined;
  /** The revision of the state that is restored. */
  readonly revision: number;
  /** The change that is taken back, without its object. Absent if a moment was named. */
  readonly undoes?: RecordedChange | undefined;
  /** In the order of the writes. Empty: there is nothing to do. */
  readonly changes: readonly PlannedChange[];
  /** Notes on what is not restored, and on side effects. */
  readonly notes: readonly string[];
}

export interface UndoPlan extends Candidate {
  readonly preview: UndoPreview;
  readonly steps: readonly Step[];
  /** The contents can be read only once the steps have restored their CRD. */
  readonly hasLateContents: boolean;
}

function refuseTerminating({ name, target }: Subject, present: ApiObject | undefined): void {
  if (present?.metadata.deletionTimestamp === undefined) return;
  const hasData = ['Namespace', 'PersistentVolumeClaim'].includes(groupKind(present));
  const advice = hasData
    ? ". The files of a local-path volume go into the trash. Another driver's volume keeps its data only if its persistentVolumeReclaimPolicy is Retain before its claim goes"
    : '';
  throw new Error(
    `${name} is terminating, which cannot be stopped: repeat the undo once it is gone. balsactl why ${target} shows what it waits for${advice}`,
  );
}

/** Kubernetes' words for a field that cannot change: its Status has no reason for that. They choose only a hint. */
const immutableText = /immutable|Forbidden: |(may not|cannot) change|once set/;

async function wayOut(api: UndoApi, { subject, earlier, present }: Candidate, error: unknown): Promise<string> {
  const { namespace } = earlier.object.metadata;
  if (
    hasStatus(error, grpcStatus.notFound) &&
    namespace &&
    !(await readIfAllowed(api, { resource: resources.namespaces, key: { name: namespace } }))
  )
    return `. Create the namespace, or restore all of it: balsactl undo namespace/${namespace}`;
  const isImmutable = hasStatus(error, grpcStatus.invalidArgument) && immutableText.test(errorMessage(error));
  // Deleting these would delete data.
  const holdsData = hasContents(earlier.object) || groupKind(earlier.object).startsWith('PersistentVolume');
  return present !== undefined && isImmutable && !holdsData && !deletesClaims(present, 'whenDeleted')
    ? `. To replace the object, delete it and run: balsactl undo ${subject.target} --to ${earlier.revision}`
    : '';
}

/** Plans the object that was named, and has the server check its write in a dry run. */
async function planNamed(api: UndoApi, candidate: Candidate): Promise<Steps> {
  const { name } = candidate.subject;
  const { steps, notes } = await planObject(api, candidate);
  const own = steps.at(-1);
  if (own === undefined) return { steps, notes };
  const tried = await writeStep(api, own, true).catch(async (error: unknown) => {
    if (stopsUndo(error) || isForbidden(error)) throw error;
    throw new Error(`${name} cannot be restored: ${errorMessage(error)}${await wayOut(api, candidate, error)}`);
  });
  return {
    steps,
    notes: [...notes, ...[...tried.notes, ...caveatsAlone(own.wanted, own.present)].map((note) => `${name}: ${note}`)],
  };
}

/** Names the objects of a CRD that is not installed. */
async function lateChanges(
  api: UndoApi,
  subject: Subject,
  earlier: EarlierState,
): Promise<Pick<UndoPreview, 'changes' | 'notes'>> {
  const { items, warnings } = await listContents(api, subject, earlier);
  const kind = String(valueAt(earlier.object, 'spec', 'names', 'kind')).toLowerCase();
  return {
    changes: items.map(({ group, name, namespace }) => ({
      object: inNamespace(`${kind}.${group}/${name}`, namespace),
      action: 'create',
      diff: [],
    })),
    notes: [
      ...warnings,
      ...(items.length === 0 ? [] : ['what these objects owned stays deleted, unless their controller makes it again']),
    ],
  };
}

/** Works out what going back to `to`, or to before the last change, would do. Changes nothing; throws if it cannot be done. */
export async function planUndo(api: UndoApi, reference: ObjectReference, to?: Moment): Promise<UndoPlan> {
  const namespace = reference.namespace || 'default';
  const isRelease = reference.resource === 'release';
  const release = isRelease ? await planRelease(api, { namespace, name: reference.name }, to) : undefined;
  if (release !== undefined) return planOf(release, [release]);

  const { served } = await objectPath(api.text, reference).catch((error: unknown) => {
    if (!isApiError(error, 'NotFound')) throw error;
    if (isRelease)
      throw new NoEarlierStateError(`the history has no Helm release ${reference.name} in the namespace ${namespace}`);
    throw new NoEarlierStateError(`${error.message}. If its CRD was deleted: balsactl undo crd/<plural>.<group>`);
  });
  const subject = await subjectOf(api, served, namespace, reference.name);
  const present = await read(api, subject);
  refuseTerminating(subject, present);
  const earlier = await (to === undefined
    ? stateBeforeLastChange(api, subject, present)
    : stateAtMoment(api, subject, to));
  const candidate = { subject, earlier, present };
  const parts = [(await planRefill(api, candidate)) ?? (await planNamed(api, candidate))];
  const isCrd = groupKind(earlier.object) === crdKind;
  const late = isCrd && present === undefined ? await lateChanges(api, subject, earlier) : undefined;
  if (hasContents(earlier.object) && late === undefined) {
    const alone = { steps: [], notes: [`${subject.name} was not deleted since, so its objects stay as they are`] };
    parts.push(earlier.deletion === undefined ? alone : await planContents(api, subject, earlier));
  }
  if (parts.every(({ steps }) => steps.length === 0) && earlier.undoes?.type === 'Deleted')
    parts.push({ steps: [], notes: [`${subject.name} was created again, and undo deletes nothing`] });
  return planOf(candidate, parts, late);
}

function planOf(
  { subject, earlier, present }: Candidate,
  parts: readonly Steps[],
  late?: Pick<UndoPreview, 'changes' | 'notes'>,
): UndoPlan {
  const steps = parts.flatMap((part) => part.steps);
  const preview = {
    object: subject.name,
    namespace: earlier.object.metadata.namespace,
    revision: earlier.revision,
    undoes: earlier.undoes,
    changes: [...steps.map(changeOf), ...(late?.changes ?? [])],
    notes: [...new Set([...earlier.warnings, ...parts.flatMap(({ notes }) => notes), ...(late?.notes ?? [])])],
  };
  return { subject, earlier, present, preview, steps, hasLateContents: Boolean(late?.changes.length) };
}

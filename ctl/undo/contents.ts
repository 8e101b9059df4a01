// Plans the return of what was deleted with a namespace or a CRD.

import type { DeletedContents, DeletedObject } from '../../daemon/apimachinery/balsa/history.ts';
import { controllerOf } from '../../daemon/apimachinery/owner-reference.ts';
import { errorMessage } from '../../daemon/lib/errors.ts';
import { KeyedSemaphore } from '../../daemon/lib/semaphore.ts';
import { formatLocalTime } from '../history/times.ts';
import { type ApiObject, crdKind, groupKind, read, type Subject, stopsUndo, subjectOf, type UndoApi } from './api.ts';
import { hasFinished } from './caveats.ts';
import { changesTo, valueAt } from './cluster-fields.ts';
import { type EarlierState, type FixedMoment, NoEarlierStateError, stateAtMoment } from './earlier-state.ts';
import { type Candidate, planObject } from './plan-object.ts';
import type { Steps } from './step.ts';

const parallelReads = 8;

/**
 * The order in which kinds are restored. Objects that pods need or are confined by come before pods, and claims before
 * a StatefulSet makes new ones. An operator finds its Secrets before it can generate others. A new quota refuses
 * everything until its usage is counted, and a webhook until its pods run.
 */
const order = [
  ...['Namespace', crdKind, 'StorageClass.storage.k8s.io', 'PriorityClass.scheduling.k8s.io', 'PersistentVolume'],
  ...[
    'ServiceAccount',
    'Role.rbac.authorization.k8s.io',
    'RoleBinding.rbac.authorization.k8s.io',
    'Secret',
    'ConfigMap',
  ],
  ...['NetworkPolicy.networking.k8s.io', 'PersistentVolumeClaim', 'Service', 'Pod', 'LimitRange'],
  ...['built-in', 'custom', 'ResourceQuota'],
  ...['Mutating', 'Validating'].map((kind) => `${kind}WebhookConfiguration.admissionregistration.k8s.io`),
];
/** No controller can make the content of these again. */
const dataKinds = ['Secret', 'ConfigMap', 'PersistentVolumeClaim'];

const isBuiltIn = ({ apiVersion = '' }: { apiVersion?: string }): boolean =>
  !apiVersion.includes('.') || apiVersion.includes('.k8s.io/');

function rankOf({ earlier: { object } }: Candidate): number {
  const kind = groupKind(object);
  return order.indexOf(order.includes(kind) ? kind : isBuiltIn(object) ? 'built-in' : 'custom');
}

export const isDefaultAccount = (object: ApiObject): boolean =>
  groupKind(object) === 'ServiceAccount' && object.metadata.name === 'default';

export const hasContents = (object: ApiObject): boolean => ['Namespace', crdKind].includes(groupKind(object));

export const toFlag = (moment: FixedMoment): string =>
  `--to ${'revision' in moment ? moment.revision : formatLocalTime(moment.time)}`;

function isMadeByController(object: ApiObject, all: readonly Candidate[]): boolean {
  const kind = groupKind(object);
  const { name } = object.metadata;
  if (kind === 'ConfigMap' && name === 'kube-root-ca.crt') return true;
  if (kind === 'Endpoints')
    return all.some(
      ({ subject, earlier }) => subject.name === `service/${name}` && valueAt(earlier.object, 'spec', 'selector'),
    );
  const controller = controllerOf(object);
  if (controller === undefined) return false;
  if (kind === 'Pod' || (kind === 'PersistentVolumeClaim' && groupKind(controller) === 'Pod')) return true;
  return isBuiltIn(controller) && !dataKinds.includes(kind);
}

/** Returns why an object is left as it is, if so. */
function whyLeft({ subject, earlier, present }: Candidate): string | undefined {
  const { object, revision, deletion } = earlier;
  const command = `balsactl undo ${subject.target} --to ${revision}`;
  if (present === undefined) {
    // A namespace's deletion ends the pods that still run, and can fail their Jobs. Only a Job's later success counts.
    const hasCompleted =
      groupKind(object) === 'Job.batch' && valueAt(deletion?.last, 'status', 'completionTime') !== undefined;
    return hasFinished(object) || hasCompleted
      ? `stays deleted, because it had finished. To run it again: ${command}`
      : undefined;
  }
  // An undo that was cut off can leave an object without its owners.
  const differs = changesTo(subject, object, present).some(({ path }) => !path.startsWith('metadata.ownerReferences'));
  return differs && !isDefaultAccount(object)
    ? `exists with other content, and is kept. To overwrite it: ${command}`
    : undefined;
}

/** What was deleted in the namespace, or of the CRD, at `path`. */
export function listDeleted(api: UndoApi, path: string, after: string, before = Number.MAX_SAFE_INTEGER) {
  return api.json<DeletedContents>(`${path}?history=deleted&${after}&before=${before}`);
}

export function listContents(
  api: UndoApi,
  { path }: Subject,
  { moment, revision, deletion }: EarlierState,
): Promise<DeletedContents> {
  const after = 'revision' in moment ? `after=${moment.revision}` : `after=${revision}&afterTime=${moment.time}`;
  return listDeleted(api, path, after, deletion!.revision + 1);
}

/** Objects of a CRD can have the same name in several namespaces. */
export const inNamespace = (name: string, namespace: string): string =>
  namespace === '' ? name : `${name} in ${namespace}`;

/** Returns a note if the object cannot be read, and undefined if it did not exist at the container's moment. */
async function readCandidate(
  api: UndoApi,
  item: DeletedObject,
  container: EarlierState,
): Promise<Candidate | string | undefined> {
  const { group, resource, served, namespace, name } = item;
  if (served === undefined)
    return `${resource}.${group} stay deleted: their CRD is not installed. Undo or install it, then repeat this undo`;
  let subject = await subjectOf(api, { group, resource, ...served, namespaced: namespace !== '' }, namespace, name);
  if (groupKind(container.object) === crdKind) subject = { ...subject, name: inNamespace(subject.name, namespace) };
  try {
    const earlier = await stateAtMoment(api, subject, container.moment);
    if (!earlier.isTerminating || isMadeByController(earlier.object, []))
      return { subject, earlier, present: await read(api, subject) };
    return `${subject.name}: stays deleted, because its own deletion had begun. To restore it: balsactl undo ${subject.target}`;
  } catch (error) {
    if (stopsUndo(error)) throw error;
    return error instanceof NoEarlierStateError ? undefined : `${subject.name}: stays deleted: ${errorMessage(error)}`;
  }
}

export const planContents = async (api: UndoApi, subject: Subject, container: EarlierState): Promise<Steps> =>
  planDeleted(api, await listContents(api, subject, container), container);

/** Plans the return of deleted objects to their states at the container's moment. `choose` picks some of them. */
export async function planDeleted(
  api: UndoApi,
  { items, warnings }: Pick<DeletedContents, 'items' | 'warnings'>,
  container: EarlierState,
  choose = (all: Candidate[]): Candidate[] => all,
): Promise<Steps> {
  const reads = new KeyedSemaphore(parallelReads);
  const found = await Promise.all(
    items.map((item) => reads.run('', undefined, () => readCandidate(api, item, container))),
  );
  const all = choose(found.filter((one) => typeof one === 'object')).sort((a, b) => rankOf(a) - rankOf(b));
  const notes = [...warnings, ...found.filter((one) => typeof one === 'string')];
  const later = found.filter((one) => one === undefined).length;
  if (later > 0 && container.undoes === undefined)
    notes.push(
      `objects that were created after that moment stay deleted (${later}); without --to, undo restores the last state`,
    );

  const chosen: Candidate[] = [];
  for (const candidate of all.filter(({ earlier }) => !isMadeByController(earlier.object, all))) {
    const why = whyLeft(candidate);
    if (why === undefined) chosen.push(candidate);
    else notes.push(`${candidate.subject.name}: ${why}`);
  }
  const coming = new Set([container, ...chosen.map(({ earlier }) => earlier)].map(({ object }) => object.metadata.uid));
  const plans = await Promise.all(chosen.map((one) => reads.run('', undefined, () => planObject(api, one, coming))));
  return {
    steps: plans.flatMap(({ steps }) => steps),
    notes: [...notes, ...chosen.flatMap(({ earlier }) => earlier.warnings), ...plans.flatMap((plan) => plan.notes)],
  };
}

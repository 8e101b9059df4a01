import type { DeletedContents, ObjectState, RecordedChange } from '../../../daemon/apimachinery/balsa/history.ts';
import { apiVersionOf, type KubernetesObject } from '../../../daemon/apimachinery/resource.ts';
import { resourcePath } from '../../../daemon/client/resource-path.ts';
import { grpcStatus, hasStatus } from '../../../daemon/transport/grpc/status.ts';
import { type FieldChange, fieldChanges } from '../../history/field-changes.ts';
import { type GetText, historyPages } from '../../history/pages.ts';
import { asRestored } from '../../undo/index.ts';
import type { ObjectName } from '../explanation.ts';
import type { Place } from '../facts.ts';

const maxPages = 3;

export interface Change extends Pick<RecordedChange, 'type' | 'revision' | 'manager' | 'user' | 'isTimeExact'> {
  readonly place: Place;
  /** Milliseconds since 1970; NaN if no server recorded it. */
  readonly time: number;
  readonly fields: readonly FieldChange[];
  /** The object was deleted and created again. */
  readonly isRecreated?: boolean;
  /** Absent for a creation. */
  readonly before?: ObjectState & { readonly object: KubernetesObject };
}

export interface Timeline {
  /** The changes of users, oldest first. */
  readonly changes: readonly Change[];
  /** All states, oldest first, with the time at which each began. That of a state from before the history is 0. */
  readonly states: readonly { readonly time: number; readonly object?: KubernetesObject | undefined }[];
}

export const nameAt = ({ resource, namespace, name }: Place): ObjectName => ({
  apiVersion: apiVersionOf(resource),
  kind: resource.kind,
  ...(resource.namespaced && namespace ? { namespace } : {}),
  name,
});

/** `kubectl rollout restart` and the checksums of charts change a template only to replace its pods. */
function isOnlyRestart({ path, before, after }: FieldChange): boolean {
  const restart = /restartedAt|checksum|rollme/i;
  if (!/\.metadata\.annotations/.test(path)) return false;
  return (
    restart.test(path) ||
    (path.endsWith('annotations') && Object.keys(after ?? before ?? {}).every((key) => restart.test(key)))
  );
}

const isLeaving = ({ type, object }: RecordedChange): boolean =>
  type === 'Deleted' || object?.metadata?.deletionTimestamp !== undefined;

const isOfCluster = ({ manager, user = manager }: RecordedChange): boolean =>
  /^system:(kube-|node:|apiserver)/.test(user ?? '');

function changesOf(place: Place, previous: ObjectState | undefined, recorded: readonly RecordedChange[]): Change[] {
  const changes: Change[] = [];
  let before = previous?.object && { ...previous, object: previous.object };
  for (const entry of recorded) {
    const { revision, manager, user, isTimeExact, object } = entry;
    const time = Date.parse(entry.time ?? '');
    const common = { place, revision, manager, user, isTimeExact, time, before, fields: [] };
    const wasDeleted = changes.at(-1)?.type === 'Deleted';
    if (isLeaving(entry)) {
      if (!wasDeleted && before) changes.push({ ...common, type: 'Deleted' });
      continue;
    }
    // An object that was deleted and created again has been changed.
    if (wasDeleted) changes.pop();
    const fields =
      before && object
        ? fieldChanges(asRestored(before.object, object), object).filter((one) => !isOnlyRestart(one))
        : [];
    if (fields.length > 0 && !isOfCluster(entry))
      changes.push({ ...common, type: 'Modified', fields, isRecreated: wasDeleted });
    else if (entry.type === 'Created' && before === undefined) changes.push({ ...common, type: 'Created' });
    before = object && { revision, object };
  }
  return changes;
}

/**
 * The values of a Secret are read, to check its earlier state. They are never shown. A namespace's user gets only
 * placeholders, which still tell which keys have changed.
 */
export const readTimeline = (get: GetText, place: Place): Promise<Timeline> =>
  readPages(get, place, true).catch((error: unknown) => {
    if (place.resource.kind !== 'Secret' || !hasStatus(error, grpcStatus.permissionDenied)) throw error;
    return readPages(get, place, false);
  });

async function readPages(get: GetText, place: Place, showSecrets: boolean): Promise<Timeline> {
  let recorded: RecordedChange[] = [];
  let previous: ObjectState | undefined;
  let pages = 0;
  for await (const page of historyPages(get, resourcePath(place.resource, place), { showSecrets })) {
    recorded = [...page.changes, ...recorded];
    previous = page.previous;
    if (++pages === maxPages) break;
  }
  const states = recorded.map(({ time, object }) => ({ time: Date.parse(time ?? ''), object }));
  return { changes: changesOf(place, previous, recorded), states: [{ time: 0, object: previous?.object }, ...states] };
}

/** Objects that others depend on without naming them, so that only the history knows of one that is gone. */
const unnamed = [
  'deployments',
  'statefulsets',
  'daemonsets',
  'services',
  'ingresses',
  'networkpolicies',
  'rolebindings',
  'httproutes',
];

/** Finds the objects deleted since `time`. The caller needs the right to list in all namespaces. */
export async function deletedSince(get: GetText, namespace: string, time: number): Promise<Place[]> {
  const query = `history=deleted&after=0&before=${Number.MAX_SAFE_INTEGER}&afterTime=${Math.floor(time)}`;
  const text = await get(`/api/v1/namespaces/${encodeURIComponent(namespace)}?${query}`);
  return ((JSON.parse(text) as Partial<DeletedContents>).items ?? []).flatMap(({ group, resource, served, name }) =>
    served && unnamed.includes(resource)
      ? {
          resource: { group, resource, ...served, namespaced: true, verbs: [], subresources: [], definition: '' },
          namespace,
          name,
        }
      : [],
  );
}

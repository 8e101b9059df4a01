// Takes back `helm uninstall`: restores the release's objects, what they owned, and Helm's records of the release.
import { gunzipSync } from 'node:zlib';
import { parseAllDocuments } from 'yaml';
import type { DeletedObject } from '../../daemon/apimachinery/balsa/history.ts';
import type { StatefulSet } from '../../daemon/apimachinery/types/apps-v1.ts';
import { secrets } from '../../daemon/apimachinery/types/resources.ts';
import type { Moment } from '../history/times.ts';
import { type ApiObject, groupKind, read, resourceOfKind, type Subject, subjectOf, type UndoApi } from './api.ts';
import { valueAt } from './cluster-fields.ts';
import { listDeleted, planDeleted } from './contents.ts';
import { type EarlierState, findState, NoEarlierStateError, stateAtMoment } from './earlier-state.ts';
import { type Candidate, planObject } from './plan-object.ts';
import type { Steps } from './step.ts';

/** Whoever may write Secrets in the namespace can write a record. */
const maxRecordBytes = 64 * 2 ** 20;

interface Release {
  readonly namespace: string;
  readonly name: string;
}

const statusOf = (record: unknown): unknown => valueAt(record, 'metadata', 'labels', 'status');
const isInstalled = (record: ApiObject): boolean => !['uninstalling', 'uninstalled'].includes(`${statusOf(record)}`);

const isRecordName = ({ name }: Release, secret = ''): boolean =>
  secret.replace(/\.v\d+$/, '') === `sh.helm.release.v1.${name}`;

/** The Secrets in which Helm records the release's revisions, whether they exist or were deleted. */
async function recordsOf(api: UndoApi, release: Release): Promise<{ subjects: Subject[]; present: ApiObject[] }> {
  const path = `/api/v1/namespaces/${encodeURIComponent(release.namespace)}`;
  const labelSelector = `owner=helm,name=${release.name}`;
  const present = await api.items(secrets, { namespace: release.namespace, labelSelector });
  const deleted = (await listDeleted(api, path, 'after=0')).items.filter(({ resource }) => resource === 'secrets');
  const names = new Set([...present.map(({ metadata }) => metadata.name ?? ''), ...deleted.map(({ name }) => name)]);
  const own = [...names].filter((name) => isRecordName(release, name));
  return { present, subjects: await Promise.all(own.map((name) => subjectOf(api, secrets, release.namespace, name))) };
}

/** Helm marks the newest record as `uninstalling` before it deletes anything. Returns that record as it was before. */
async function beforeLastUninstall(api: UndoApi, subjects: readonly Subject[], upTo: number) {
  const found: { subject: Subject; earlier: EarlierState }[] = [];
  for (const subject of subjects) {
    const isBefore = (record: ApiObject, next: unknown) => isInstalled(record) && statusOf(next) === 'uninstalling';
    const { found: earlier } = await findState(api, subject, upTo, isBefore);
    if (earlier !== undefined) found.push({ subject, earlier });
  }
  return found.sort((a, b) => a.earlier.undoes!.revision - b.earlier.undoes!.revision).at(-1);
}

/** The objects of the record's manifest that are outside the release's namespace. */
async function objectsElsewhere(api: UndoApi, release: Release, record: ApiObject): Promise<DeletedObject[]> {
  const encoded = Buffer.from(`${valueAt(record, 'data', 'release')}`, 'base64').toString();
  const json = gunzipSync(Buffer.from(encoded, 'base64'), { maxOutputLength: maxRecordBytes }).toString();
  const items: DeletedObject[] = [];
  for (const document of parseAllDocuments(JSON.parse(json).manifest ?? '', { uniqueKeys: false })) {
    const { apiVersion = '', kind = '', metadata }: Partial<ApiObject> = document.toJS() ?? {};
    if (metadata?.name === undefined) continue;
    const served = await resourceOfKind(api, apiVersion, kind);
    const namespace = served?.namespaced ? (metadata.namespace ?? release.namespace) : '';
    if (served === undefined || namespace === release.namespace) continue;

    const { group, version, resource } = served;
    items.push({ group, resource, served: { version, kind }, namespace, name: metadata.name });
  }
  return items;
}

function isClaimOf(set: ApiObject, claim: ApiObject): boolean {
  if (groupKind(set) !== 'StatefulSet.apps' || groupKind(claim) !== 'PersistentVolumeClaim') return false;
  const prefix = claim.metadata.name?.replace(/-\d+$/, '');
  const { volumeClaimTemplates = [] } = (set as StatefulSet).spec;
  return (
    claim.metadata.namespace === set.metadata.namespace &&
    volumeClaimTemplates.some(({ metadata }) => prefix === `${metadata?.name}-${set.metadata.name}`)
  );
}

/** A record may name any object, so only the object's own annotations make it the release's. */
function partOf(release: Release, all: readonly Candidate[]): Candidate[] {
  const isMarked = ({ earlier: { object } }: Candidate): boolean =>
    object.metadata.annotations?.['meta.helm.sh/release-name'] === release.name &&
    object.metadata.annotations['meta.helm.sh/release-namespace'] === release.namespace;
  const part = new Set(all.filter(isMarked));
  // The iteration also visits what is added during it.
  for (const {
    earlier: { object: owner },
  } of part)
    for (const candidate of all) {
      const { object } = candidate.earlier;
      const isOwned = object.metadata.ownerReferences?.some(({ uid }) => uid === owner.metadata.uid);
      if (isOwned || isClaimOf(owner, object)) part.add(candidate);
    }
  return all.filter((candidate) => part.has(candidate));
}

/** Returns undefined if neither the cluster nor its history has a release of that name. */
export async function planRelease(
  api: UndoApi,
  release: Release,
  to?: Moment,
): Promise<(Candidate & Steps) | undefined> {
  const { namespace, name } = release;
  const { subjects, present } = await recordsOf(api, release);
  if (subjects.length === 0) return undefined;
  if (to !== undefined && !('revision' in to)) throw new Error('--to of a release must be a revision');
  const last = await beforeLastUninstall(api, subjects, to?.revision ?? Number.POSITIVE_INFINITY);
  if (last === undefined)
    throw new NoEarlierStateError(
      `the history has no uninstall of the release ${name}. To take back an upgrade: helm rollback ${name} -n ${namespace}`,
    );

  const { earlier } = last;
  const records: Candidate[] = [];
  for (const subject of subjects)
    await stateAtMoment(api, subject, earlier.moment).then(
      async (then) => records.push({ subject, earlier: then, present: await read(api, subject) }),
      (error: unknown) => (error instanceof NoEarlierStateError ? undefined : Promise.reject(error)),
    );
  const contents = new Set(records.map(({ earlier }) => valueAt(earlier.object, 'data', 'release')));
  if (present.some((record) => isInstalled(record) && !contents.has(valueAt(record, 'data', 'release'))))
    throw new Error(
      `the release ${name} has been installed or upgraded since. To give a claim the files that it had before the uninstall: balsactl volume restore <claim> -n ${namespace}`,
    );

  const path = `/api/v1/namespaces/${encodeURIComponent(namespace)}`;
  const deleted = await listDeleted(api, path, `after=${earlier.undoes!.revision - 1}`);
  const items = [...deleted.items, ...(await objectsElsewhere(api, release, earlier.object))];
  const objects = await planDeleted(api, { ...deleted, items }, earlier, (all) => partOf(release, all));
  // The records come last, so that Helm lists the release only once it is whole.
  const ofRecords = await Promise.all(records.map((record) => planObject(api, record)));
  return {
    subject: { ...last.subject, name: `release/${name}`, target: `release/${name} -n ${namespace}` },
    earlier,
    present: undefined,
    steps: [objects, ...ofRecords].flatMap(({ steps }) => steps),
    notes: objects.notes,
  };
}

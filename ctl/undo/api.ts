import { undoManager } from '../../daemon/apimachinery/balsa/history.ts';
import type { KubernetesObject } from '../../daemon/apimachinery/resource.ts';
import type { APIResource, APIResourceList, ObjectMeta } from '../../daemon/apimachinery/types/meta-v1.ts';
import { collectionPath, type ServedResource } from '../../daemon/rpc/resource-lookup.ts';
import { grpcStatus, hasStatus } from '../../daemon/transport/grpc/status.ts';
import type { ListTrashResponse, VolumeBackup } from '../../proto/generated/balsa/control/v1/backups.ts';
import { isOutage } from '../client/outage.ts';
import { rawText } from '../client/raw.ts';
import type { ControlClient } from '../client/services.ts';
import type { GetText } from '../history/pages.ts';
import { parseIfFound, write } from '../objects/objects.ts';

export type ApiObject = KubernetesObject & { metadata: ObjectMeta; status?: unknown };

export interface UndoBackups {
  /** Newest first: those of the claim, and perhaps of the namespace's others. None without a repository. */
  list(namespace: string, claim: string): Promise<readonly VolumeBackup[]>;
  /** The entries of the claim, and perhaps of the namespace's others. */
  trash(namespace: string, claim: string): Promise<ListTrashResponse>;
  /** Waits until a claim that was created from an entry of the trash has its files. */
  untilFilled(entry: VolumeBackup): Promise<void>;
  /** Replaces the files of the claim that exists with an entry of the trash. Returns the claims that get files with it. */
  restoreInPlace(entry: VolumeBackup, isDryRun: boolean): Promise<readonly string[]>;
  /** Lets the namespace use a backup from before it was deleted. */
  grant(backup: VolumeBackup): Promise<void>;
}

/** The Kubernetes API, with the caller's rights. Errors have gRPC's codes. */
export interface UndoApi {
  readonly get: GetText;
  /** Absent: a deleted volume is not restored. */
  readonly backups?: UndoBackups | undefined;
  /** Replaces the object at `path` if `object` has a resource version, and else creates it. */
  write(path: string, object: ApiObject, isDryRun?: boolean): Promise<ApiObject>;
}

/** The error is not about one object, so the next request would fail too. A timeout or a full quota may concern one object alone. */
export const stopsUndo = (error: unknown): boolean =>
  hasStatus(error, grpcStatus.unauthenticated) ||
  (isOutage(error) && !hasStatus(error, grpcStatus.deadlineExceeded, grpcStatus.resourceExhausted));

export const undoApi = (client: ControlClient, backups?: UndoBackups): UndoApi => ({
  backups,
  get: (path) => rawText(client, path),
  write(path, object, isDryRun = false) {
    const query = `fieldManager=${undoManager}${isDryRun ? '&dryRun=All' : ''}`;
    return object.metadata.resourceVersion === undefined
      ? write(client, 'POST', `${path.slice(0, path.lastIndexOf('/'))}?${query}`, object)
      : write(client, 'PUT', `${path}?${query}`, object);
  },
});

/** Returns undefined if there is nothing at `path`. */
export const read = <T = ApiObject>(api: UndoApi, path: string): Promise<T | undefined> => parseIfFound(api.get(path));

export const readIfAllowed = <T = ApiObject>(api: UndoApi, path: string): Promise<T | undefined | 'forbidden'> =>
  read<T>(api, path).catch((error: unknown) => {
    if (hasStatus(error, grpcStatus.permissionDenied)) return 'forbidden' as const;
    throw error;
  });

export const apiRoot = (apiVersion: string): string => `${apiVersion.includes('/') ? '/apis' : '/api'}/${apiVersion}`;

export const resourcesOf = async (api: UndoApi, apiVersion: string): Promise<readonly APIResource[]> =>
  (await read<APIResourceList>(api, apiRoot(apiVersion)))?.resources ?? [];

/** An object that need not exist. */
export interface Subject {
  readonly path: string;
  /** Such as `deployment.apps/web`. */
  readonly name: string;
  /** The arguments that name it to balsactl, such as `deployment.apps/web -n shop`. */
  readonly target: string;
  /** True if the status is an ordinary field: the resource has no status subresource. */
  readonly hasPlainStatus: boolean;
}

export async function subjectOf(
  api: UndoApi,
  served: ServedResource,
  namespace: string,
  objectName: string,
): Promise<Subject> {
  const { group, version, kind, resource, namespaced } = served;
  const name = `${kind.toLowerCase()}${group === '' ? '' : `.${group}`}/${objectName}`;
  const isStatus = (one: APIResource): boolean => one.name === `${resource}/status`;
  return {
    path: `${collectionPath(served, namespace)}/${encodeURIComponent(objectName)}`,
    name,
    target: `${name}${namespaced ? ` -n ${namespace}` : ''}`,
    // Only a custom resource can have one, and its group has a dot.
    hasPlainStatus: group.includes('.') && !(await resourcesOf(api, `${group}/${version}`)).some(isStatus),
  };
}

/** Such as `Pod` or `Job.batch`: a custom resource may have the kind of a built-in one. */
export const groupKind = ({ apiVersion = '', kind = '' }: Pick<KubernetesObject, 'apiVersion' | 'kind'>): string =>
  apiVersion.includes('/') ? `${kind}.${apiVersion.split('/')[0]}` : kind;

export const crdKind = 'CustomResourceDefinition.apiextensions.k8s.io';

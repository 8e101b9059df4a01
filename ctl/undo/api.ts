import { unlessNotFound } from '../../daemon/apimachinery/api-error.ts';
import { undoManager } from '../../daemon/apimachinery/balsa/history.ts';
import type { KubernetesObject } from '../../daemon/apimachinery/resource.ts';
import type { APIResource, APIResourceList, ObjectMeta } from '../../daemon/apimachinery/types/meta-v1.ts';
import type { ObjectKey } from '../../daemon/client/api-client.ts';
import { resourcePath } from '../../daemon/client/resource-path.ts';
import type { ServedResource } from '../../daemon/rpc/resource-lookup.ts';
import { grpcStatus, hasStatus } from '../../daemon/transport/grpc/status.ts';
import type { ListTrashResponse, VolumeBackup } from '../../proto/generated/balsa/control/v1/backups.ts';
import { apiOf, type ControlApi } from '../client/api-client.ts';
import { isForbidden } from '../client/errors.ts';
import { isOutage } from '../client/outage.ts';
import type { ControlClient } from '../client/services.ts';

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

/** The Kubernetes API with the caller's rights. Without `backups`, a deleted volume is not restored. */
export type UndoApi = ControlApi & { readonly backups?: UndoBackups | undefined };

/** The error is not about one object, so the next request would fail too. A timeout or a full quota may concern one object alone. */
export const stopsUndo = (error: unknown): boolean =>
  hasStatus(error, grpcStatus.unauthenticated) ||
  (isOutage(error) && !hasStatus(error, grpcStatus.deadlineExceeded, grpcStatus.resourceExhausted));

export const undoApi = (client: ControlClient, backups?: UndoBackups): UndoApi =>
  Object.assign(apiOf(client, { isExact: true }), { backups });

/** Replaces the object if it has a resource version, and else creates it. */
export function write(api: UndoApi, { resource, key }: Place, object: ApiObject, dryRun: boolean): Promise<ApiObject> {
  const options = { fieldManager: undoManager, dryRun };
  const placed = { ...object, metadata: { ...object.metadata, ...key } };
  return api[object.metadata.resourceVersion === undefined ? 'create' : 'update']<ApiObject>(resource, placed, options);
}

/** Returns undefined if there is no such object. */
export const read = (api: UndoApi, { resource, key }: Place): Promise<ApiObject | undefined> =>
  unlessNotFound(api.get<ApiObject>(resource, key));

export const readIfAllowed = (api: UndoApi, place: Place): Promise<ApiObject | undefined | 'forbidden'> =>
  read(api, place).catch((error: unknown) => (isForbidden(error) ? 'forbidden' : Promise.reject(error)));

const apiRoot = (apiVersion: string): string => `${apiVersion.includes('/') ? '/apis' : '/api'}/${apiVersion}`;

export const resourcesOf = async (api: UndoApi, apiVersion: string): Promise<readonly APIResource[]> =>
  (await unlessNotFound(api.json<APIResourceList>(apiRoot(apiVersion))))?.resources ?? [];

/** Returns the resource of a kind that a user's text names, if the cluster serves it. */
export async function resourceOfKind(
  api: UndoApi,
  apiVersion: string,
  kind: string,
): Promise<ServedResource | undefined> {
  if (!/^([\w.-]+\/)?\w+$/.test(apiVersion)) return undefined;
  const found = (await resourcesOf(api, apiVersion)).find((one) => one.kind === kind && !one.name.includes('/'));
  const [version = '', group = ''] = apiVersion.split('/').reverse();
  return found && { group, version, kind, resource: found.name, namespaced: found.namespaced };
}

interface Place {
  readonly resource: ServedResource;
  readonly key: ObjectKey;
}

/** An object that need not exist. */
export interface Subject extends Place {
  /** For its history. */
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
  const key = { ...(namespaced && { namespace }), name: objectName };
  return {
    resource: served,
    key,
    path: resourcePath(served, key),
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

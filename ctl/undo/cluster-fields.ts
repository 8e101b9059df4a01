// The fields that the cluster sets. An undo takes them from the present object, or leaves them out if there is none.

import { servingLabel } from '../../daemon/apimachinery/ingress-class.ts';
import { copyJson, isObject, type JsonObject } from '../../daemon/apimachinery/json-value.ts';
import { accountUidAnnotation } from '../../daemon/apimachinery/legacy-token.ts';
import { controlPlaneLabel, k3sRolesLabel } from '../../daemon/apimachinery/node-roles.ts';
import type { KubernetesObject } from '../../daemon/apimachinery/resource.ts';
import type { Node, PersistentVolume, PersistentVolumeClaim } from '../../daemon/apimachinery/types/core-v1.ts';
import type { ManagedFieldsEntry } from '../../daemon/apimachinery/types/meta-v1.ts';
import {
  bindCompleted,
  boundByController,
  selectedNode,
  storageProvisioner,
} from '../../daemon/apimachinery/volume-match.ts';
import { own } from '../../daemon/lib/own-keys.ts';
import { grownAnnotation, growRequestAnnotation } from '../../daemon/volumes/directories/rules/size.ts';
import {
  deleteRequestAnnotation,
  generationAnnotation,
  localPathOf,
  makeRequestAnnotation,
} from '../../daemon/volumes/directories/rules/volume.ts';
import {
  backupNamedBy,
  operationAnnotation,
  outcomesAnnotation,
  sourceBackupAnnotation,
} from '../../daemon/volumes/operations/rules/operation.ts';
import { claimRecordAnnotation } from '../../daemon/volumes/trash/rules/claim-record.ts';
import { type FieldChange, fieldChanges } from '../history/field-changes.ts';
import { jobUidLabels, type Path } from '../history/manifest.ts';
import { type ApiObject, groupKind, type Subject } from './api.ts';

const below = (parent: string, ...fields: string[]): Path[] => fields.map((field) => [parent, field]);
const annotations = (...keys: string[]): Path[] => keys.map((key) => ['metadata', 'annotations', key]);
const annotationsLike = (pattern: RegExp, ...objects: (ApiObject | undefined)[]): Path[] =>
  annotations(
    ...objects.flatMap((one) => Object.keys(one?.metadata.annotations ?? {})).filter((key) => pattern.test(key)),
  );

export const valueAt = (object: unknown, ...path: Path): unknown =>
  path.reduce((value, field) => (isObject(value) ? own(value, field) : undefined), object);

/** Removes the field if `value` is undefined, and with it the maps that it leaves empty. */
function setAt(object: JsonObject, [field, ...rest]: Path, value: unknown): void {
  if (rest.length === 0) {
    if (value === undefined) delete object[field!];
    else object[field!] = value;
  } else if (value !== undefined || valueAt(object, field!, ...rest) !== undefined) {
    const inner = (object[field!] ?? {}) as JsonObject;
    setAt(inner, rest, value);
    setAt(object, [field!], Object.keys(inner).length === 0 && field !== 'spec' ? undefined : inner);
  }
}

export const isTokenSecret = (object: ApiObject): boolean =>
  valueAt(object, 'type') === 'kubernetes.io/service-account-token';
const hasClusterIp = (service: ApiObject | undefined): boolean =>
  (valueAt(service, 'spec', 'clusterIP') ?? 'None') !== 'None';
/** The scheduler's binding leaves no entry in `managedFields`. */
const namesItsNode = ({ metadata }: ApiObject): boolean =>
  metadata.managedFields?.some(({ fieldsV1 }) => valueAt(fieldsV1, 'f:spec', 'f:nodeName')) === true;

const ofEveryKind = below(
  'metadata',
  'uid',
  'resourceVersion',
  'generation',
  'creationTimestamp',
  'deletionTimestamp',
  'deletionGracePeriodSeconds',
);

const byKind: Readonly<Record<string, (old: ApiObject, present: ApiObject | undefined) => readonly Path[]>> = {
  'ClusterRole.rbac.authorization.k8s.io': (old) => (valueAt(old, 'aggregationRule') ? [['rules']] : []),
  'DaemonSet.apps': () => annotations('deprecated.daemonset.template.generation'),
  'Deployment.apps': () => annotations('deployment.kubernetes.io/revision'),
  'HelmChart.helm.cattle.io': (...both) => annotationsLike(/^helm\.balsa\.io\//, ...both),
  'Job.batch': (old) => (valueAt(old, 'spec', 'manualSelector') ? [] : [['spec', 'selector'], ...jobUidLabels]),
  Namespace: (_old, present) => (present ? [['spec']] : []),
  Node: (...both) => [
    ...below('spec', 'podCIDR', 'podCIDRs', 'providerID'),
    ...[controlPlaneLabel, k3sRolesLabel, servingLabel]
      .map((label) => ['metadata', 'labels', label])
      .filter((path) => valueAt(both[1], ...path) !== undefined),
    ...annotationsLike(/^(balsa\.io|(node\.alpha|volumes|csi\.volume)\.kubernetes\.io)\//, ...both),
  ],
  // With the UID of a claim that is gone, a volume would be reclaimed.
  PersistentVolume: (old, present) => [
    ...(present ? [['spec', 'claimRef']] : ['uid', 'resourceVersion'].map((field) => ['spec', 'claimRef', field])),
    ...annotations(boundByController, deleteRequestAnnotation, makeRequestAnnotation),
    ...annotations(operationAnnotation, outcomesAnnotation, growRequestAnnotation, grownAnnotation),
    ...annotations(claimRecordAnnotation),
    // A move has changed them, and only a move can.
    ...(present && localPathOf(present as PersistentVolume) ? below('spec', 'nodeAffinity', 'local', 'hostPath') : []),
    ...(present ? annotations(generationAnnotation) : []),
    ...(present ? annotationsLike(/^balsa\.io\/(replication$|copy-)/, old, present) : []),
  ],
  PersistentVolumeClaim: (old, present) => [
    ...(present || !valueAt(old, 'spec', 'volumeName') ? annotations(boundByController) : []),
    ...(present ? [['spec', 'volumeName']] : []),
    ...(present ? annotations(sourceBackupAnnotation) : []),
    ...(present && backupNamedBy(present as PersistentVolumeClaim) ? below('spec', 'dataSource', 'dataSourceRef') : []),
    ...annotations(bindCompleted, selectedNode, storageProvisioner),
    ...annotations('volume.beta.kubernetes.io/storage-provisioner', 'volume.kubernetes.io/storage-resizer'),
  ],
  Pod: (old) => below('spec', 'ephemeralContainers', ...(namesItsNode(old) ? [] : ['nodeName'])),
  Secret: (old) =>
    isTokenSecret(old) ? [...below('data', 'token', 'ca.crt', 'namespace'), ...annotations(accountUidAnnotation)] : [],
  Service: (...both) =>
    both.every(hasClusterIp) && valueAt(both[0], 'spec', 'clusterIP') !== valueAt(both[1], 'spec', 'clusterIP')
      ? below('spec', 'clusterIP', 'clusterIPs')
      : [],
};

/** Returns the old items that are the user's, and the present ones that are the cluster's. */
function mergeItems<T>(
  isClusters: (item: T) => boolean,
  old: readonly T[] = [],
  present: readonly T[] = [],
): T[] | undefined {
  const users = old.filter((item) => !isClusters(item));
  // In the present order, so that equal lists stay equal.
  const items = [...present.flatMap((item) => (isClusters(item) ? [item] : users.splice(0, 1))), ...users];
  return items.length === 0 ? undefined : items;
}

const isClusterFinalizer = (name: string): boolean =>
  /^[^/]*$/.test(name)
    ? /^(foregroundDeletion|orphan)$|\.k8s\.io$/.test(name)
    : /(^|\.)(kubernetes|k8s|balsa)\.io\//.test(name);
const isStatusManager = ({ subresource }: ManagedFieldsEntry): boolean => subresource === 'status';
const isNodeCondition = ({ key }: { key: string }): boolean =>
  /^node\.(cloudprovider\.)?kubernetes\.io\/(?!out-of-service)/.test(key);

/** Returns what must be written over `present`, or created if that is undefined, to have `old` again. */
export function restored(
  subject: Pick<Subject, 'hasPlainStatus'>,
  old: ApiObject,
  present: ApiObject | undefined,
): ApiObject {
  const object = copyJson(old);
  const set = (path: Path, value: unknown): void => setAt(object as unknown as JsonObject, path, value);
  const kind = groupKind(old);
  const paths = [
    ...ofEveryKind,
    ...(subject.hasPlainStatus ? [] : [['status']]),
    ...(own(byKind, kind)?.(old, present) ?? []),
  ];
  for (const path of paths) set(path, valueAt(present, ...path));
  const { finalizers, managedFields } = old.metadata;
  set(['metadata', 'finalizers'], mergeItems(isClusterFinalizer, finalizers, present?.metadata.finalizers));
  set(['metadata', 'managedFields'], mergeItems(isStatusManager, managedFields, present?.metadata.managedFields));
  if (kind === 'Node')
    set(
      ['spec', 'taints'],
      mergeItems(isNodeCondition, (old as Node).spec?.taints, (present as Node | undefined)?.spec?.taints),
    );
  return object;
}

/** Returns what restoring `old` would change in `present`. */
export const changesTo = (subject: Subject, old: ApiObject, present: ApiObject): FieldChange[] =>
  fieldChanges(present, restored(subject, old, present));

/** Returns an earlier state with what the cluster has set since, as an undo would leave it. */
export const asRestored = (before: KubernetesObject, present: KubernetesObject): KubernetesObject =>
  restored({ hasPlainStatus: false }, before as ApiObject, present as ApiObject);

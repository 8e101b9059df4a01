// Keeps the pods of a granted namespace off the nodes and from displacing others, with a label and a quota that the
// roles `edit` and `admin` cannot change. Both outlast the grant, as the tokens that its user has made may do.

import { isApiError, unlessNotFound } from '../../daemon/apimachinery/api-error.ts';
import { enforceLabel } from '../../daemon/apimachinery/balsa/access-grant.ts';
import type { KubernetesObject } from '../../daemon/apimachinery/resource.ts';
import type { Pod } from '../../daemon/apimachinery/types/core-v1.ts';
import * as resources from '../../daemon/apimachinery/types/resources.ts';
import { errorMessage } from '../../daemon/lib/errors.ts';
import { pollUntil } from '../../daemon/lib/retry.ts';
import { type ApiOptions, apiOf } from '../client/api-client.ts';
import { isForbidden } from '../client/errors.ts';
import type { ControlClient } from '../client/services.ts';
import { listReadable, systemPriorities } from './grant-obstacles.ts';
import type { Grantee } from './grants.ts';

/** The level that refused a pod, or else another refusal. With neither, the pod was admitted. */
interface Trial {
  readonly level?: string | undefined;
  readonly error?: unknown;
}

const quotaName = 'balsa-access';
/** An administrator may be exempt from Pod Security, so the trial is made as the maker of a Deployment's pods. */
const podMaker = 'system:serviceaccount:kube-system:replicaset-controller';

export const enforcedLevelOf = async (client: ControlClient, namespace: string): Promise<string | undefined> =>
  (await apiOf(client).get(resources.namespaces, { name: namespace })).metadata.labels?.[enforceLabel];

/** Tries a pod that `baseline` forbids, in a dry run. Only the API knows its defaults and exemptions. */
async function tryHostPod(client: ControlClient, grantee: Grantee, runtimeClassName?: string): Promise<Trial> {
  const containers = [{ name: 'trial', image: 'trial' }];
  const spec = { hostPID: true, serviceAccountName: grantee.name, runtimeClassName, containers };
  const metadata = { namespace: grantee.namespace, generateName: 'balsa-access-trial-' };
  const pod = { apiVersion: 'v1', kind: 'Pod', metadata, spec };
  const tryWith = (options: ApiOptions): Promise<Pod> =>
    apiOf(client, options).create(resources.pods, pod, { dryRun: true });

  try {
    await tryWith({ headers: { 'impersonate-user': podMaker } }).catch((error: unknown) => {
      if (!errorMessage(error).includes('cannot impersonate')) throw error;
      return tryWith({});
    });
    return {};
  } catch (error) {
    return { level: /violates PodSecurity "(baseline|restricted):/.exec(errorMessage(error))?.[1], error };
  }
}

async function setLevel(client: ControlClient, namespace: string, level: string | undefined): Promise<void> {
  const object = await apiOf(client).get(resources.namespaces, { name: namespace });
  const { [enforceLabel]: _, ...labels } = object.metadata.labels ?? {};
  if (level !== undefined) labels[enforceLabel] = level;
  await apiOf(client).update(resources.namespaces, { ...object, metadata: { ...object.metadata, labels } });
}

/** Returns whether it has set the label. A label overrides the cluster's default, so it keeps a stricter one. */
async function labelNamespace(client: ControlClient, grantee: Grantee): Promise<boolean> {
  const { namespace } = grantee;
  if ((await enforcedLevelOf(client, namespace)) !== undefined) return false;

  const { level: byDefault } = await tryHostPod(client, grantee);
  try {
    await setLevel(client, namespace, byDefault ?? 'baseline');
    return true;
  } catch (error) {
    if (!isForbidden(error)) throw error;
    if (byDefault !== undefined) return false;
    throw new Error(
      `namespace ${namespace} does not enforce Pod Security's baseline, and you are forbidden to label it\nhint: ask an administrator of the cluster to make the first grant there`,
    );
  }
}

async function requireEnforcement(client: ControlClient, grantee: Grantee): Promise<void> {
  const { namespace } = grantee;
  let trial: Trial = {};
  const isEnforced = async (): Promise<boolean> => {
    trial = await tryHostPod(client, grantee);
    return trial.level !== undefined;
  };
  // The API's cache gets the label a moment after the write.
  if (!(await pollUntil(isEnforced, { intervalMs: 200, timeoutMs: 3000 })))
    throw new Error(
      trial.error === undefined
        ? `Pod Security is turned off, or exempts namespace ${namespace}, so a pod there could read the nodes' files\nhint: see the settings disable-admission-plugins and admission-control-config-file`
        : `cannot check that namespace ${namespace} enforces Pod Security: ${errorMessage(trial.error)}`,
    );

  for (const { metadata } of await listReadable(client, [resources.runtimeclasses], namespace)) {
    if ((await tryHostPod(client, grantee, metadata?.name)).error !== undefined) continue;
    throw new Error(
      `Pod Security exempts runtimeclass/${metadata?.name}, so a pod of that class could read the nodes' files\nhint: see the setting admission-control-config-file`,
    );
  }
}

/** Returns the quota, if it has created one. A namespace's administrator may not, and has those classes anyway. */
async function refuseSystemPriorities(client: ControlClient, namespace: string): Promise<KubernetesObject | undefined> {
  const api = apiOf(client);
  const matchExpressions = [{ scopeName: 'PriorityClass', operator: 'In', values: systemPriorities }];
  const spec = { hard: { pods: '0' }, scopeSelector: { matchExpressions } };
  const quota = { apiVersion: 'v1', kind: 'ResourceQuota', metadata: { namespace, name: quotaName }, spec };
  try {
    if (await unlessNotFound(api.get(resources.resourcequotas, quota.metadata))) return undefined;
    return await api.create(resources.resourcequotas, quota);
  } catch (error) {
    if (isForbidden(error) || isApiError(error, 'AlreadyExists')) return undefined;
    throw error;
  }
}

/** What `confineNamespace` has changed so far, for a grant that fails to take it back. */
export interface Changes {
  readonly created: KubernetesObject[];
  isLabelled: boolean;
}

/** Confines a namespace, and throws unless the API then refuses a pod that reaches the node. The account must exist. */
export async function confineNamespace(client: ControlClient, grantee: Grantee, changes: Changes): Promise<void> {
  changes.isLabelled = await labelNamespace(client, grantee);
  await requireEnforcement(client, grantee);

  const quota = await refuseSystemPriorities(client, grantee.namespace);
  if (quota !== undefined) changes.created.push(quota);
}

export const removeLevel = (client: ControlClient, namespace: string): Promise<void> =>
  setLevel(client, namespace, undefined);

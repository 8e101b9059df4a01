// A grant is a service account and a role binding, which `balsactl access` creates and deletes together.

import { unlessNotFound } from '../../daemon/apimachinery/api-error.ts';
import {
  enforceLabel,
  GrantScope,
  grantBindingPrefix,
  grantLabel,
  grantScopeResources,
  isOfGrant,
} from '../../daemon/apimachinery/balsa/access-grant.ts';
import type { KubernetesObject } from '../../daemon/apimachinery/resource.ts';
import type { RoleBinding, RoleRef } from '../../daemon/apimachinery/types/rbac-v1.ts';
import * as resources from '../../daemon/apimachinery/types/resources.ts';
import { warnOnStderr } from '../../daemon/config/repeated-flags.ts';
import { errorMessage } from '../../daemon/lib/errors.ts';
import { apiOf } from '../client/api-client.ts';
import { isForbidden, isNotFound } from '../client/errors.ts';
import type { ControlClient } from '../client/services.ts';
import { typedName } from '../objects/objects.ts';
import { type Changes, confineNamespace, enforcedLevelOf, removeLevel } from './confinement.ts';
import { demandingPods, listReadable } from './grant-obstacles.ts';

export interface Grantee {
  readonly name: string;
  readonly namespace: string;
}

export interface Grant extends Grantee {
  readonly role: Pick<RoleRef, 'kind' | 'name'>;
  readonly seconds: number;
}

export interface IssuedToken {
  readonly token: string;
  readonly expirationTimestamp: string;
}

interface GrantObjects {
  readonly account: KubernetesObject | undefined;
  readonly binding: RoleBinding | undefined;
}

const maxObstaclesShown = 30;
const rbacGroup = 'rbac.authorization.k8s.io';

const bindingName = ({ name }: Grantee): string => `${grantBindingPrefix}${name}`;
const revokeCommand = ({ name, namespace }: Grantee): string => `balsactl access revoke ${name} -n ${namespace}`;

const readObjects = async (client: ControlClient, grantee: Grantee): Promise<GrantObjects> => ({
  account: await unlessNotFound(apiOf(client).get(resources.serviceaccounts, grantee)),
  binding: await unlessNotFound(apiOf(client).get(resources.rolebindings, { ...grantee, name: bindingName(grantee) })),
});

/** The role `edit` can change an account's labels but not a binding, so the binding says which account was granted. */
function isPair({ account, binding }: GrantObjects): boolean {
  const owners = binding?.metadata?.ownerReferences ?? [];
  return isOfGrant(binding) && owners.some(({ uid }) => uid === account?.metadata?.uid);
}

/** Sorts the objects that have a grant's names by whether `access grant` created them. */
function byOrigin(objects: GrantObjects): { own: KubernetesObject[]; foreign: KubernetesObject[] } {
  const present = [objects.account, objects.binding].filter((object) => object !== undefined);
  const own = isPair(objects) ? present : present.filter(isOfGrant);
  return { own, foreign: present.filter((object) => !own.includes(object)) };
}

async function deleteByUid(client: ControlClient, { kind, metadata }: KubernetesObject): Promise<void> {
  const { name = '', namespace = '', uid } = metadata ?? {};
  const resource = kind === 'RoleBinding' ? `rolebindings.${rbacGroup}` : `${kind?.toLowerCase()}s`;
  await client.delete({ resource, name, namespace, uid, labelSelector: '' }).catch((error) => {
    // The garbage collector also deletes the binding of a deleted account.
    if (!isNotFound(error)) throw error;
  });
}

/** Kubernetes lets an administrator bind a role that does not exist. */
async function requireRole(client: ControlClient, { role, namespace }: Grant): Promise<void> {
  const roles = role.kind === 'Role' ? resources.roles : resources.clusterroles;
  try {
    await apiOf(client).get<KubernetesObject>(roles, { namespace, name: role.name });
  } catch (error) {
    if (isNotFound(error))
      throw new Error(
        `there is no ${role.kind} ${role.name}\nhint: --role takes view, edit, admin, another ClusterRole, or role/<name> for a Role of the namespace`,
      );
    // A namespace's administrator cannot read ClusterRoles. For such a user, the API refuses to bind a missing role.
    if (!isForbidden(error)) throw error;
  }
}

/** A binding names an account without its UID, so one that is left from an earlier account applies to the new one. */
function warnOfOtherBindings(objects: readonly KubernetesObject[], grant: Grant): void {
  const bindings = objects.filter((one) => one.kind?.endsWith('Binding') && !isOfGrant(one)) as RoleBinding[];
  for (const { metadata, subjects = [], roleRef } of bindings) {
    const namesAccount = subjects.some(
      ({ kind, name, namespace = metadata?.namespace }) =>
        kind === 'ServiceAccount' && name === grant.name && namespace === grant.namespace,
    );
    const scope = metadata?.namespace ? `namespace ${metadata.namespace}` : 'the whole cluster';
    if (namesAccount)
      warnOnStderr(`the binding ${metadata?.name} also gives ${grant.name} the role ${roleRef.name} in ${scope}`);
  }
}

/** Throws, naming each of them, if pods or rights in the namespace would take the user beyond it. */
async function refuseObstacles(client: ControlClient, grant: Grant, waysOut: readonly string[]): Promise<void> {
  const { name, namespace } = grant;
  const isPrivileged = (await enforcedLevelOf(client, namespace)) === 'privileged';
  const obstacles = [
    ...(isPrivileged ? [`namespace/${namespace} has the label ${enforceLabel}=privileged`] : []),
    ...waysOut,
    ...(await demandingPods(client, namespace)),
  ];
  if (obstacles.length === 0) return;

  const rest = obstacles.length - maxObstaclesShown;
  const lines = [...obstacles.slice(0, maxObstaclesShown), ...(rest > 0 ? [`and ${rest} more`] : [])];
  throw new Error(
    [
      `this grant would give ${name} more than namespace ${namespace}:`,
      ...lines.map((line) => `  ${line}`),
      'hint: change these or move them to another namespace, or grant the role view',
    ].join('\n'),
  );
}

/** Returns the account of an earlier grant of the same role. Throws if anything else has the grant's names. */
function accountToRenew(objects: GrantObjects, grant: Grant): KubernetesObject | undefined {
  const { own, foreign } = byOrigin(objects);
  if (foreign[0] !== undefined)
    throw new Error(
      `${typedName(foreign[0])} exists in namespace ${grant.namespace}, and balsactl access did not create it: choose another name`,
    );
  if (own.length === 0) return undefined;

  const isWhole = isPair(objects) && own.every(({ metadata }) => !metadata?.deletionTimestamp);
  const role = isWhole ? objects.binding?.roleRef : undefined;
  if (role?.kind === grant.role.kind && role.name === grant.role.name) return objects.account;
  // The account's earlier tokens would get the new role too.
  const state = role ? `already has the ${role.kind} ${role.name}` : 'has a part of an earlier grant';
  throw new Error(`${grant.name} ${state}\nhint: first end its kubeconfigs with ${revokeCommand(grant)}`);
}

const bindingFor = (grant: Grant, uid: string): RoleBinding => ({
  apiVersion: 'rbac.authorization.k8s.io/v1',
  kind: 'RoleBinding',
  metadata: {
    name: bindingName(grant),
    namespace: grant.namespace,
    labels: { [grantLabel]: 'granted' },
    ownerReferences: [{ apiVersion: 'v1', kind: 'ServiceAccount', name: grant.name, uid }],
  },
  roleRef: { apiGroup: rbacGroup, ...grant.role },
  subjects: [{ kind: 'ServiceAccount', name: grant.name, namespace: grant.namespace }],
});

async function requestToken(client: ControlClient, grant: Grant, account: KubernetesObject): Promise<IssuedToken> {
  const request = {
    apiVersion: 'authentication.k8s.io/v1',
    kind: 'TokenRequest',
    metadata: { uid: account.metadata?.uid },
    spec: { expirationSeconds: grant.seconds },
  };
  const { status } = await apiOf(client).createSubresource<object, { status: IssuedToken }>(
    resources.serviceaccounts,
    grant,
    'token',
    request,
  );
  return status;
}

/**
 * Creates or renews a grant, and passes its token to `deliver`. Unless the role only reads, it confines the namespace
 * before it binds the role. After any failure, it takes back what it has changed.
 */
export async function grantAccess(
  client: ControlClient,
  grant: Grant,
  deliver: (token: IssuedToken) => void,
): Promise<void> {
  await requireRole(client, grant);
  let account = accountToRenew(await readObjects(client, grant), grant);
  const isNew = account === undefined;

  const objects = await listReadable(client, grantScopeResources, grant.namespace, true);
  const scope = new GrantScope(objects);
  const binding = bindingFor(grant, '');
  const needsConfinement = !scope.onlyReads(binding);
  if (needsConfinement) await refuseObstacles(client, grant, scope.waysOut(binding, isNew ? undefined : grant.name));
  warnOfOtherBindings(objects, grant);

  const changes: Changes = { created: [], isLabelled: false };
  const { created } = changes;
  try {
    if (account === undefined) {
      const metadata = { namespace: grant.namespace, name: grant.name, labels: { [grantLabel]: 'granted' } };
      account = await apiOf(client).create(resources.serviceaccounts, {
        apiVersion: 'v1',
        kind: 'ServiceAccount',
        metadata,
      });
      created.push(account);
    }
    if (needsConfinement) await confineNamespace(client, grant, changes);
    if (isNew)
      created.push(await apiOf(client).create(resources.rolebindings, bindingFor(grant, account.metadata?.uid ?? '')));
    deliver(await requestToken(client, grant, account));
  } catch (error) {
    for (const object of created)
      await deleteByUid(client, object).catch((cause: unknown) =>
        warnOnStderr(`${typedName(object)} is left (${errorMessage(cause)}): remove it with ${revokeCommand(grant)}`),
      );
    if (changes.isLabelled)
      await removeLevel(client, grant.namespace).catch((cause: unknown) =>
        warnOnStderr(`namespace ${grant.namespace} keeps the label ${enforceLabel} (${errorMessage(cause)})`),
      );
    throw error;
  }
  if (changes.isLabelled)
    process.stderr.write(
      `Namespace ${grant.namespace} now has the label ${enforceLabel}, and refuses pods that could reach the nodes.\n`,
    );
}

/** Deletes a grant's objects, and returns their names. The deletion of the account invalidates all its tokens. */
export async function revokeAccess(client: ControlClient, grantee: Grantee): Promise<string[]> {
  const { own, foreign } = byOrigin(await readObjects(client, grantee));
  for (const object of foreign) warnOnStderr(`${typedName(object)} stays, because balsactl access did not create it`);
  for (const object of own) await deleteByUid(client, object);

  const held = own.find(({ metadata }) => metadata?.finalizers?.length);
  if (held !== undefined)
    warnOnStderr(`a finalizer delays the deletion of ${typedName(held)}, so the tokens may work for another minute`);
  return own.map(typedName);
}

// Refuses a deletion by Balsa's helm during an install or upgrade if the deletion would remove a PersistentVolumeClaim.
// The user can allow it by listing the claim's UID in an annotation of the HelmChart.
import { deleteClaimsAnnotation, helmAccount, helmRunKey } from '../../apimachinery/balsa/helm-chart.ts';
import { keyOf } from '../../apimachinery/object-key.ts';
import type { KubernetesObject } from '../../apimachinery/resource.ts';
import type { PersistentVolumeClaim } from '../../apimachinery/types/core-v1.ts';
import type { OwnerReference } from '../../apimachinery/types/meta-v1.ts';
import { own } from '../../lib/own-keys.ts';
import type { Registry } from '../registry/registry.ts';
import { qualifiedResource } from '../status-errors.ts';
import { type AdmissionPlugin, refusal } from './admission.ts';

const groupOf = ({ apiVersion }: OwnerReference): string => apiVersion.split('/').at(-2) ?? '';

type TakesClaim = (deleted: KubernetesObject, claim: PersistentVolumeClaim) => boolean;

/**
 * The resources whose deletion removes a claim or its volume without any owner reference. Each function
 * tells whether a given claim is affected.
 */
const takesClaim: Readonly<Record<string, TakesClaim>> = {
  persistentvolumeclaims: ({ metadata }, claim) => metadata?.uid === claim.metadata.uid,
  persistentvolumes: ({ metadata }, claim) => metadata?.name === claim.spec.volumeName,
  namespaces: ({ metadata }, claim) => metadata?.name === claim.metadata.namespace,
};

function deletesOwner(resource: string, deleted: KubernetesObject): (owner: OwnerReference) => boolean {
  const { spec } = deleted as { spec?: { group?: string; names?: { kind?: string } } };
  const isCrd = resource === 'customresourcedefinitions.apiextensions.k8s.io';
  return (owner) =>
    owner.uid === deleted.metadata?.uid || (isCrd && groupOf(owner) === spec?.group && owner.kind === spec.names?.kind);
}

/**
 * Returns the UIDs of the `claims`, and of their direct and indirect owners, that the garbage collector would delete
 * after the owners that match `isDeleted` are gone. Each owner is read only once.
 */
function collectedWith(
  registry: Registry,
  claims: readonly PersistentVolumeClaim[],
  isDeleted: (owner: OwnerReference) => boolean,
): Set<string> {
  const rows = new Map(registry.rows.map((row) => [`${row.handle.group}/${row.handle.kind}`, row]));
  const objects = new Map<string, KubernetesObject>(claims.map((claim) => [claim.metadata.uid!, claim]));
  const dependents = new Map<string, string[]>();
  const collected = new Set<string>();
  // Owners that are pods are skipped, because the claim of an ephemeral volume is meant to be deleted with its pod.
  for (const [uid, { metadata: { namespace = '', ownerReferences = [] } = {} }] of objects)
    for (const owner of ownerReferences.filter(({ kind }) => kind !== 'Pod')) {
      if (isDeleted(owner)) collected.add(uid);
      dependents.getOrInsert(owner.uid, []).push(uid);
      const row = objects.has(owner.uid) ? undefined : rows.get(`${groupOf(owner)}/${owner.kind}`);
      const key = row?.handle.namespaced ? `${namespace}/${owner.name}` : owner.name;
      const found = row && registry.hub.cacheOf(row).get(key)?.object;
      if (found?.metadata?.uid === owner.uid) objects.set(owner.uid, found);
    }
  for (const uid of collected) for (const dependent of dependents.get(uid) ?? []) collected.add(dependent);
  return collected;
}

export function helmClaimProtection(registry: () => Registry): AdmissionPlugin {
  const cacheOf = (resource: string) => registry().hub.cacheOf(registry().require('', 'v1', resource));
  return {
    name: 'HelmClaimProtection',
    operations: ['DELETE'],
    validate(request) {
      const { identity, row, old } = request;
      const secretName = identity.extra?.[helmRunKey]?.[0];
      if (secretName === undefined || old === undefined) return;
      const run = cacheOf('secrets').get(`${helmAccount.namespace}/${secretName}`)?.object.metadata;
      if (run === undefined) throw refusal(request, 'this run of helm has ended');
      const allowed = run.annotations?.[deleteClaimsAnnotation]?.split(/[\s,]+/);
      // An uninstall has no list of allowed claims, and is not restricted.
      if (allowed === undefined) return;
      const claims = cacheOf('persistentvolumeclaims')
        .list('')
        .map(({ object }) => object as PersistentVolumeClaim)
        .filter(({ metadata }) => !metadata.deletionTimestamp && !allowed.includes(metadata.uid!))
        // Claims that were created during this run of helm are not protected, because a chart's hook may
        // create a claim and delete it again.
        .filter(({ metadata }) => metadata.creationTimestamp! < run.creationTimestamp!);
      const resource = qualifiedResource(row.handle);
      const collected = collectedWith(registry(), claims, deletesOwner(resource, old));
      const taken = claims.filter(
        (claim) => collected.has(claim.metadata.uid!) || own(takesClaim, resource)?.(old, claim),
      );
      if (taken.length === 0) return;
      const uids = [...allowed.filter(Boolean), ...taken.map(({ metadata }) => metadata.uid)];
      throw refusal(
        request,
        `that would delete the PersistentVolumeClaim ${taken.map(keyOf).join(', ')}. ` +
          `Correct the chart's values, or give up the data: annotate the HelmChart with ${deleteClaimsAnnotation}=${uids.join()}`,
      );
    },
  };
}

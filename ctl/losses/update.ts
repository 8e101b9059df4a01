// The data that is deleted when an object is scaled, edited or applied.

import { equalJson } from '../../daemon/apimachinery/json-value.ts';
import type { KubernetesObject } from '../../daemon/apimachinery/resource.ts';
import type { StatefulSet } from '../../daemon/apimachinery/types/apps-v1.ts';
import type { PersistentVolume } from '../../daemon/apimachinery/types/core-v1.ts';
import type { ControlClient } from '../client/services.ts';
import { get, type ObjectReference, typedName } from '../objects/objects.ts';
import { claimLosses, claimsIn } from './claims.ts';
import { lossOfVolume } from './erased-volumes.ts';
import { workloadPodLosses } from './pods.ts';
import { checkLosses, ifReadable, type Loss } from './report.ts';

/** An object of any kind, with the fields that decide about data. */
type Updated = KubernetesObject & {
  readonly spec?: Partial<StatefulSet['spec'] & PersistentVolume['spec']>;
  readonly status?: { readonly phase?: string };
};

function hasOrdinal({ spec }: Updated, ordinal: number): boolean {
  const start = spec?.ordinals?.start ?? 0;
  return ordinal >= start && ordinal < start + (spec?.replicas ?? 1);
}

async function scaledClaimLosses(client: ControlClient, before: Updated, after: Updated): Promise<Loss[]> {
  if (after.spec?.persistentVolumeClaimRetentionPolicy?.whenScaled !== 'Delete') return [];

  const { name, namespace } = before.metadata ?? {};
  const prefixes = (before.spec?.volumeClaimTemplates ?? []).map(({ metadata }) => `${metadata.name}-${name}`);
  const claims = (await claimsIn(client, namespace)).filter(({ metadata }) => {
    const [, prefix = '', ordinal] = /^(.*)-(\d+)$/.exec(metadata.name ?? '') ?? [];
    return prefixes.includes(prefix) && hasOrdinal(before, Number(ordinal)) && !hasOrdinal(after, Number(ordinal));
  });
  return claimLosses(client, claims);
}

function reclaimLosses(before: Updated, after: Updated): Loss[] {
  const [was, becomes] = [before, after].map(({ spec }) => spec?.persistentVolumeReclaimPolicy);
  const isDeleted = was !== 'Delete' && becomes === 'Delete' && before.status?.phase === 'Released';
  return isDeleted ? [lossOfVolume(before as PersistentVolume, ', because its claim is gone')] : [];
}

export async function updateLosses(client: ControlClient, before: Updated, after: Updated): Promise<Loss[]> {
  const isScaledDown = (after.spec?.replicas ?? 1) < (before.spec?.replicas ?? 1);
  const endsPods = isScaledDown || !equalJson(before.spec?.template, after.spec?.template);
  return [
    ...(endsPods ? workloadPodLosses(before) : []),
    ...reclaimLosses(before, after),
    ...(await checkLosses(() => scaledClaimLosses(client, before, after))),
  ];
}

export const scaleLosses = (client: ControlClient, reference: ObjectReference, replicas: number): Promise<Loss[]> =>
  checkLosses(async () => {
    const before = await ifReadable(get<Updated>(client, reference));
    return before ? updateLosses(client, before, { ...before, spec: { ...before.spec, replicas } }) : [];
  });

/** A manifest without `replicas` resets them to 1, if only an earlier `balsactl apply` has set them. */
function replicasIfOmitted({ metadata, spec }: Updated): number | undefined {
  const managers = (metadata?.managedFields ?? []).filter(({ fieldsV1 }) => {
    const fields = fieldsV1 as Record<string, Record<string, unknown>> | undefined;
    return fields?.['f:spec']?.['f:replicas'] !== undefined;
  });
  const [only, other] = managers;
  return other === undefined && only?.manager === 'balsactl' && only.operation === 'Apply' ? 1 : spec?.replicas;
}

/** Reads only the two kinds whose update can delete a volume. The server names the fields that a manifest removes. */
export const manifestLosses = (client: ControlClient, manifest: Updated, defaultNamespace: string): Promise<Loss[]> =>
  checkLosses(async () => {
    const [resource = '', name = ''] = typedName(manifest).split('/');
    if (resource !== 'statefulset.apps' && resource !== 'persistentvolume') return [];

    const namespace = manifest.metadata?.namespace || defaultNamespace;
    const before = await ifReadable(get<Updated>(client, { resource, name, namespace }));
    if (before === undefined) return [];

    const after = { spec: { ...before.spec, replicas: replicasIfOmitted(before), ...manifest.spec } };
    return [...reclaimLosses(before, after), ...(await scaledClaimLosses(client, before, after))];
  });

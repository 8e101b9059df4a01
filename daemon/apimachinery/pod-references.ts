import { equalJson } from './json-value.ts';
import type { Pod } from './types/core-v1.ts';

/** Objects that a pod makes its node need, as `resource namespace/name`: itself among them. */
export function referencesOf({ spec, status, metadata }: Pod): string[] {
  const namespace = metadata?.namespace ?? '';
  const found = new Set<string>([`pods ${namespace}/${metadata?.name ?? ''}`]);
  const add = (resource: string, name: string | undefined): void => {
    if (name) found.add(`${resource} ${namespace}/${name}`);
  };
  add('serviceaccounts', spec?.serviceAccountName);
  for (const secret of spec?.imagePullSecrets ?? []) add('secrets', secret.name);
  for (const volume of spec?.volumes ?? []) {
    add('secrets', volume.secret?.secretName);
    add('configmaps', volume.configMap?.name);
    add('persistentvolumeclaims', volume.persistentVolumeClaim?.claimName);
    if (volume.ephemeral !== undefined) add('persistentvolumeclaims', `${metadata?.name}-${volume.name}`);
    for (const source of volume.projected?.sources ?? []) {
      add('secrets', source.secret?.name);
      add('configmaps', source.configMap?.name);
    }
    add('secrets', volume.csi?.nodePublishSecretRef?.name);
  }
  const containers = [
    ...(spec?.initContainers ?? []),
    ...(spec?.containers ?? []),
    ...(spec?.ephemeralContainers ?? []),
  ];
  for (const container of containers) {
    for (const source of container.envFrom ?? []) {
      add('secrets', source.secretRef?.name);
      add('configmaps', source.configMapRef?.name);
    }
    for (const variable of container.env ?? []) {
      add('secrets', variable.valueFrom?.secretKeyRef?.name);
      add('configmaps', variable.valueFrom?.configMapKeyRef?.name);
    }
  }
  for (const claim of spec?.resourceClaims ?? []) add('resourceclaims', claim.resourceClaimName);
  for (const claim of status?.resourceClaimStatuses ?? []) add('resourceclaims', claim.resourceClaimName);
  add('resourceclaims', status?.extendedResourceClaimStatus?.resourceClaimName);
  return [...found];
}

/** Whether two versions of a pod have the same node, and agree in all that `referencesOf` reads. */
export function hasSameReferences(pod: Pod, old: Pod): boolean {
  return (
    equalJson(pod.spec, old.spec) &&
    equalJson(pod.status?.resourceClaimStatuses, old.status?.resourceClaimStatuses) &&
    equalJson(pod.status?.extendedResourceClaimStatus, old.status?.extendedResourceClaimStatus)
  );
}

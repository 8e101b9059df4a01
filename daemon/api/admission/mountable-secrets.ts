import type { Pod, PodSpec, ServiceAccount } from '../../apimachinery/types/core-v1.ts';
import type { Registry } from '../registry/registry.ts';
import { type AdmissionPlugin, refusal } from './admission.ts';

const annotation = 'kubernetes.io/enforce-mountable-secrets';
const sorts = {
  initContainers: 'init container',
  containers: 'container',
  ephemeralContainers: 'ephemeral container',
} as const;

/** The secrets that a pod reads, each with how a refusal names the place. */
function* secretsOf(spec: Partial<PodSpec>): Generator<readonly [place: string, secret: string | undefined]> {
  for (const { secret } of spec.volumes ?? []) if (secret) yield ['volume with secret.secretName', secret.secretName];
  for (const [list, sort] of Object.entries(sorts)) {
    for (const { name, env = [], envFrom = [] } of spec[list as keyof typeof sorts] ?? []) {
      for (const { name: variable, valueFrom } of env) {
        if (valueFrom?.secretKeyRef)
          yield [`${sort} ${name} with envVar ${variable} referencing secret.secretName`, valueFrom.secretKeyRef.name];
      }
      for (const { secretRef } of envFrom)
        if (secretRef) yield [`${sort} ${name} with envFrom referencing secret.secretName`, secretRef.name];
    }
  }
}

/** A service account may say that its pods use no secrets but those it lists. */
export function mountableSecrets(registry: () => Registry): AdmissionPlugin {
  return {
    name: 'MountableSecrets',
    operations: ['CREATE', 'UPDATE'],
    resources: ['pods'],
    async validate(request) {
      const { spec } = request.object as Pod;
      const isNew = request.operation === 'CREATE';
      if (!spec.serviceAccountName || !(isNew || request.subresource === 'ephemeralcontainers')) return;
      const accounts = registry().require('', 'v1', 'serviceaccounts');
      const key = `${request.namespace}/${spec.serviceAccountName}`;
      const stored = registry().objects.cached(accounts, key) ?? (await registry().objects.current(accounts, key));
      const account = stored?.object as ServiceAccount | undefined;
      if (!/^(1|t|T|true|True|TRUE)$/.test(account?.metadata.annotations?.[annotation] ?? '')) return;
      const require = (place: string, secret: string | undefined, kind: 'secret' | 'imagePullSecret') => {
        if (account?.[`${kind}s`]?.some(({ name }) => name === secret)) return;
        throw refusal(
          request,
          `${place}="${secret}" is not allowed because service account ${spec.serviceAccountName} does not reference that ${kind}`,
        );
      };
      const added: Partial<PodSpec> = isNew ? spec : { ephemeralContainers: spec.ephemeralContainers };
      for (const [place, secret] of secretsOf(added)) require(place, secret, 'secret');
      for (const [index, { name }] of (added.imagePullSecrets ?? []).entries())
        require(`imagePullSecrets[${index}].name`, name, 'imagePullSecret');
    },
  };
}

import { readFile } from 'node:fs/promises';
import type { Pod } from '../../apimachinery/types/core-v1.ts';
import { ifMissing } from '../../lib/errors.ts';
import { isInUserNamespace } from '../../lib/id-maps.ts';
import { effectiveSecurityContext } from '../container/security-context.ts';
import { type Refusal, rejected } from './admission.ts';

/** The first field that asks for an AppArmor profile. */
function appArmorField(pod: Pod): string | undefined {
  for (const list of ['initContainers', 'containers'] as const)
    for (const [index, container] of (pod.spec[list] ?? []).entries())
      if ((effectiveSecurityContext(pod, container).appArmorProfile?.type ?? 'Unconfined') !== 'Unconfined')
        return `spec.${container.securityContext?.appArmorProfile ? `${list}[${index}].` : ''}securityContext.appArmorProfile`;
  return undefined;
}

const hasAppArmor = async (): Promise<boolean> =>
  (await readFile('/sys/module/apparmor/parameters/enabled', 'utf8').catch(ifMissing(''))).startsWith('Y');

/** Why this operating system cannot run a pod; undefined if it can. */
export async function unsupportedByHost(pod: Pod): Promise<Refusal | undefined> {
  const os = pod.spec.os?.name ?? 'linux';
  if (os !== 'linux')
    return {
      reason: 'PodOSNotSupported',
      message: `the pod is for ${os}, and this node runs linux`,
      diagnosis: rejected('spec.os.name', 'the node runs linux', 'set it to linux, or remove it'),
    };
  const field = appArmorField(pod);
  if (field === undefined || (!isInUserNamespace() && (await hasAppArmor()))) return undefined;
  const why = isInUserNamespace() ? 'this node runs in a user namespace' : 'AppArmor is not enabled on the host';
  const diagnosis = rejected(field, why, 'remove the profile, or run the pod on a node with AppArmor');
  return { reason: 'AppArmor', message: `Cannot enforce AppArmor: ${why}`, diagnosis };
}

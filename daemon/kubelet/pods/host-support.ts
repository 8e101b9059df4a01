import { readFile } from 'node:fs/promises';
import type { Pod } from '../../apimachinery/types/core-v1.ts';
import { isInUserNamespace } from '../../lib/id-maps.ts';
import { effectiveSecurityContext } from '../container/security-context.ts';
import { ifMissing } from '../files.ts';
import type { Refusal } from './admission.ts';

const needsAppArmor = (pod: Pod): boolean =>
  [...(pod.spec.initContainers ?? []), ...pod.spec.containers].some(
    (container) => (effectiveSecurityContext(pod, container).appArmorProfile?.type ?? 'Unconfined') !== 'Unconfined',
  );

const hasAppArmor = async (): Promise<boolean> =>
  (await readFile('/sys/module/apparmor/parameters/enabled', 'utf8').catch(ifMissing(''))).startsWith('Y');

/** Why this operating system cannot run a pod; undefined if it can. */
export async function unsupportedByHost(pod: Pod): Promise<Refusal | undefined> {
  const os = pod.spec.os?.name ?? 'linux';
  if (os !== 'linux') return { reason: 'PodOSNotSupported', message: `the pod is for ${os}, and this node runs linux` };
  if (needsAppArmor(pod) && isInUserNamespace())
    return { reason: 'AppArmor', message: 'Cannot enforce AppArmor: this node runs in a user namespace' };
  if (needsAppArmor(pod) && !(await hasAppArmor()))
    return { reason: 'AppArmor', message: 'Cannot enforce AppArmor: AppArmor is not enabled on the host' };
  return undefined;
}

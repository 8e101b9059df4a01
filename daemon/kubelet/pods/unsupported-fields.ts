import { containersOf } from '../../apimachinery/pod-containers.ts';
import type { Pod, SecurityContext } from '../../apimachinery/types/core-v1.ts';
import { isOlder } from '../../lib/is-older.ts';
import type { KubeletContext } from '../context.ts';
import { diagnosed } from '../diagnosis/diagnosed-error.ts';
import { handlerHas, type RuntimeFeatures } from '../runtime/runtime-features.ts';
import { traitsOf } from '../runtime/runtime-traits.ts';
import { type Refusal, rejected } from './admission.ts';

/** Refuses a pod whose containers would get the groups of the image's /etc/group although it forbids that. */
export async function unsupportedGroupsPolicy(context: KubeletContext, { spec }: Pod): Promise<Refusal | undefined> {
  if (spec.securityContext?.supplementalGroupsPolicy !== 'Strict') return undefined;
  if ((await context.runtimeFeatures(true)).node.features?.supplementalGroupsPolicy === true) return undefined;
  return {
    reason: 'SupplementalGroupsPolicyNotSupported',
    message: 'SupplementalGroupsPolicy=Strict is not supported in this node',
    diagnosis: rejected(
      'spec.securityContext.supplementalGroupsPolicy',
      "the node's runtime does not support Strict",
      'remove the field, or run containerd 2 on the node',
    ),
  };
}

/** A pod that is to be apart from the host's users must not run as one of them. */
export function requireUserNamespace({ spec }: Pod, handler: string, features: RuntimeFeatures): void {
  if (spec.hostUsers !== false || handlerHas(features, handler, 'userNamespaces')) return;
  const runtime = handler === '' ? 'runtime' : `RuntimeClass handler ${JSON.stringify(handler)}`;
  throw diagnosed(new Error(`can't set \`spec.hostUsers: false\`, ${runtime} does not support user namespaces`), {
    reason: 'SandboxFailed',
    field: 'spec.hostUsers',
    finding: `the node's ${runtime} does not support user namespaces`,
    remedy: 'remove the field, or run containerd 2 on the node',
  });
}

/** Removes a new container that has a stop signal and would get another. */
export async function requireStopSignal({ runtime }: KubeletContext, containerId: string): Promise<void> {
  const { runtimeName, runtimeVersion } = await runtime.version();
  const { relaysSignals, stopSignalSince } = traitsOf(runtimeName);
  if (relaysSignals || (stopSignalSince !== undefined && !isOlder(runtimeVersion, stopSignalSince))) return;
  if ((await runtime.containerStatus(containerId)).stopSignal !== 0) return;
  await runtime.removeContainer(containerId);
  throw new Error(
    `this node's ${runtimeName} does not support lifecycle.stopSignal: set STOPSIGNAL in the image instead`,
  );
}

/** Charts often write these options as `{}`. */
const setsOptions = (pod: Pod, field: keyof SecurityContext & ('seLinuxOptions' | 'windowsOptions')): boolean =>
  [pod.spec, ...containersOf(pod)].some((one) => Object.values(one.securityContext?.[field] ?? {}).some(Boolean));

/** Fields that a pod runs without. */
const ignoredFields: readonly { applies(pod: Pod, features: RuntimeFeatures): boolean; readonly message: string }[] = [
  {
    applies: (pod, { seLinux }) => !seLinux && setsOptions(pod, 'seLinuxOptions'),
    message: "seLinuxOptions have no effect: SELinux is off in this node's kernel or container runtime",
  },
  {
    applies: (pod) => setsOptions(pod, 'windowsOptions'),
    message: 'windowsOptions have no effect on Linux',
  },
  {
    applies: ({ spec }) => spec.schedulingGroup !== undefined,
    message: 'schedulingGroup has no effect: each pod is scheduled on its own',
  },
  {
    // Releases up to 0.6.0 dropped both, and stored an empty source.
    applies: ({ spec }) =>
      (spec.volumes ?? []).some(({ projected }) => projected?.sources?.some((one) => Object.keys(one).length === 0)),
    message:
      'a projected volume has an empty source: if it was a clusterTrustBundle or podCertificate, apply the manifest again',
  },
];

/** Records a Warning event for each field of the pod that has no effect on this node. */
export function reportIgnoredFields({ events }: KubeletContext, pod: Pod, features: RuntimeFeatures): void {
  for (const { applies, message } of ignoredFields)
    if (applies(pod, features)) events.pod(pod, 'Warning', 'FieldIgnored', message);
}

// Which pods may share a containerd shim.
//
// Before containerd 2.3.2, a shim holds one lock while it creates a container, and every other call waits for that lock.
// So a pod gets a shim of its own if its start can be slow, or if it cannot afford to wait for another's. The rule is
// the same with a newer containerd, because a shim that an older one has started runs on, and takes further pods.
import { milliOf } from '../../../../apimachinery/quantity.ts';
import type { Container, Pod, Volume } from '../../../../apimachinery/types/core-v1.ts';
import { isCritical } from '../../../pods/critical-pod.ts';

/** The kubelet makes these on the node's own disk. Any other source may hang, or be frozen for a backup. */
const ownVolumeSources: readonly string[] = ['configMap', 'downwardAPI', 'emptyDir', 'projected', 'secret'];
/** The runtime's set-up runs under the container's limit, and takes about 0.5 s at this one. */
const minCpuLimitMillis = 100;

const isOwnVolume = (volume: Volume): boolean =>
  Object.keys(volume).every((field) => field === 'name' || ownVolumeSources.includes(field));

/** Device plugins add hooks to a container's start. */
const hasDevice = ({ resources }: Container): boolean =>
  Object.keys(resources?.limits ?? {}).some((name) => name.includes('/'));

const isThrottled = ({ resources }: Pick<Container, 'resources'>): boolean =>
  resources?.limits?.['cpu'] !== undefined && milliOf(resources.limits['cpu']) < minCpuLimitMillis;

/** An exec probe goes through the shim, and by default fails after a second. */
const hasExecProbe = ({ livenessProbe, readinessProbe, startupProbe }: Container): boolean =>
  [livenessProbe, readinessProbe, startupProbe].some((probe) => probe?.exec !== undefined);

export function mayShareShim(pod: Pod): boolean {
  const { spec } = pod;
  if (isCritical(pod) || spec.runtimeClassName || spec.resourceClaims?.length || isThrottled(spec)) return false;
  if (!(spec.volumes ?? []).every(isOwnVolume)) return false;

  const containers = [...(spec.initContainers ?? []), ...spec.containers];
  return !containers.some((container) => hasDevice(container) || isThrottled(container) || hasExecProbe(container));
}

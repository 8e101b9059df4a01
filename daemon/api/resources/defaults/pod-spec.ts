import type { Container, Pod, PodSpec, PodStatus, PodTemplateSpec } from '../../../apimachinery/types/core-v1.ts';
import { defaultContainer, defaultRequestsFromLimits } from './containers.ts';
import { drop, dropGatedOfPod } from './gated-fields.ts';
import { defaultVolume } from './volumes.ts';

/** Sets the defaults that pods and pod templates share (`SetDefaults_PodSpec`). */
function defaultPodSpec(spec: PodSpec): void {
  dropGatedOfPod(spec);
  spec.containers ??= [];
  for (const container of spec.containers) defaultContainer(container);
  for (const container of spec.initContainers ?? []) defaultContainer(container);
  for (const container of spec.ephemeralContainers ?? []) defaultContainer(container);
  for (const volume of spec.volumes ?? []) defaultVolume(volume);
  spec.restartPolicy ||= 'Always';
  spec.terminationGracePeriodSeconds ??= 30;
  spec.dnsPolicy ||= 'ClusterFirst';
  spec.securityContext ??= {};
  spec.schedulerName ||= 'default-scheduler';
  // `serviceAccount` is the old name of the field: both are always served, the new one wins.
  const account = spec.serviceAccountName || spec.serviceAccount;
  if (account) spec.serviceAccount = spec.serviceAccountName = account;
}

export function defaultPodTemplate(template: PodTemplateSpec): void {
  template.metadata ??= {};
  template.spec ??= { containers: [] };
  defaultPodSpec(template.spec);
}

/** The host's port is the container's when the pod is on the host's network. */
function defaultHostPorts(container: Container): void {
  for (const port of container.ports ?? []) if (port.containerPort) port.hostPort ||= port.containerPort;
}

/** The first address stands in both fields, whichever it was written to; the older field counts where they differ. */
function alignPodIps(status: PodStatus): void {
  const ip = status.podIP || status.podIPs?.[0]?.ip;
  if (!ip) return;
  status.podIP = ip;
  if (status.podIPs?.[0]?.ip !== ip) status.podIPs = [{ ip }];
}

export function defaultPodStatus(pod: Pod): void {
  pod.status ??= {};
  drop(pod.status, 'volumeStatuses');
  alignPodIps(pod.status);
}

export function defaultPod(pod: Pod): void {
  pod.spec ??= { containers: [] };
  defaultPodStatus(pod);
  const { spec } = pod;
  defaultPodSpec(spec);
  // This correction applies only to pods. Templates keep their value.
  if (spec.terminationGracePeriodSeconds! < 0) spec.terminationGracePeriodSeconds = 1;
  for (const container of spec.containers) defaultRequestsFromLimits(container);
  for (const container of spec.initContainers ?? []) defaultRequestsFromLimits(container);
  spec.enableServiceLinks ??= true;
  if (spec.hostNetwork === true) {
    for (const container of spec.containers) defaultHostPorts(container);
    for (const container of spec.initContainers ?? []) defaultHostPorts(container);
  }
}

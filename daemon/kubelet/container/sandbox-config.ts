import type { DNSConfig, UserNamespace } from '../../../proto/generated/cri/runtime/v1/api.ts';
import { PodSandboxConfig, type PortMapping, Protocol } from '../../../proto/generated/cri/runtime/v1/api.ts';
import { isSidecar } from '../../apimachinery/host-ports.ts';
import type { Pod } from '../../apimachinery/types/core-v1.ts';
import { podCgroupParent } from './cgroups.ts';
import { podHostname } from './hosts-file.ts';
import { sandboxAnnotations, sandboxLabels, uidOf } from './labels.ts';
import { sandboxResources } from './resources.ts';
import { sandboxSecurityContext } from './security-context.ts';

const protocols: Record<string, Protocol> = { TCP: Protocol.TCP, UDP: Protocol.UDP, SCTP: Protocol.SCTP };

function portMappings(pod: Pod): PortMapping[] {
  const sidecars = (pod.spec?.initContainers ?? []).filter(isSidecar);
  return [...(pod.spec?.containers ?? []), ...sidecars].flatMap(({ ports = [] }) =>
    ports.map(({ containerPort, hostPort = 0, hostIP = '', protocol = 'TCP' }) => ({
      containerPort,
      hostPort,
      hostIp: hostIP,
      protocol: protocols[protocol] ?? Protocol.TCP,
    })),
  );
}

/** In a name whose first separator is a slash, as in /proc/sys, slashes and dots change places. */
export const dottedSysctl = (name: string): string =>
  /^[^.]*\//.test(name) ? name.replace(/[./]/g, (separator) => (separator === '.' ? '/' : '.')) : name;

export interface SandboxOptions {
  readonly pod: Pod;
  readonly attempt: number;
  readonly dns: DNSConfig;
  readonly clusterDomain: string;
  readonly logDirectory: string;
  readonly systemdCgroup: boolean;
  /** RFC 3339 time at which the kubelet first saw the pod. */
  readonly seen: string;
  readonly userNamespace?: UserNamespace | undefined;
  /** The pod's own override these. */
  readonly defaultSysctls?: Readonly<Record<string, string>>;
}

/** Builds the configuration with which the runtime sets up a pod's sandbox. */
export function sandboxConfig(options: SandboxOptions): PodSandboxConfig {
  const { pod } = options;
  const hostNetwork = pod.spec?.hostNetwork === true;
  const sysctls = (pod.spec?.securityContext?.sysctls ?? []).map(({ name, value }) => [dottedSysctl(name), value]);
  return PodSandboxConfig.fromPartial({
    metadata: {
      name: pod.metadata?.name ?? '',
      namespace: pod.metadata?.namespace ?? '',
      uid: uidOf(pod),
      attempt: options.attempt,
    },
    hostname: hostNetwork ? '' : podHostname(pod, options.clusterDomain).hostname,
    logDirectory: options.logDirectory,
    dnsConfig: options.dns,
    portMappings: portMappings(pod),
    labels: sandboxLabels(pod),
    annotations: sandboxAnnotations(pod, options.seen),
    linux: {
      cgroupParent: podCgroupParent(pod, options.systemdCgroup),
      securityContext: sandboxSecurityContext(pod, options.userNamespace),
      sysctls: { ...options.defaultSysctls, ...Object.fromEntries(sysctls) },
      ...sandboxResources(pod),
    },
  });
}

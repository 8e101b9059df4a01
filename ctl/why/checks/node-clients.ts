// A node pulls images and mounts NFS shares itself. It uses its own resolver for that, which knows no Service.
import type { Pod, Service } from '../../../daemon/apimachinery/types/core-v1.ts';
import { persistentvolumeclaims, persistentvolumes, services } from '../../../daemon/apimachinery/types/resources.ts';
import { registryOf } from '../../../daemon/kubelet/images/reference.ts';
import { asNeeded, type Cause, isFault } from '../explanation.ts';
import type { Facts } from '../facts.ts';
import type { Walk } from '../walk.ts';

const quiet = { quiet: true };
/** How Go and mount.nfs report a name that does not resolve. The node's /etc/hosts may have a Service's name. */
const saysUnresolved = /\blookup \S|no such host|failed to resolve server/i;

/** The Service that a pod in `home` would reach under this name. */
function serviceNamed(host: string, home: string | undefined, facts: Facts): Service | null | undefined {
  const [, name, namespace = home] = /^([a-z][a-z\d-]*)(?:\.([a-z\d-]+)(?:\.svc(?:\..*)?)?)?$/.exec(host) ?? [];
  return name === undefined ? null : facts.get(services, namespace, name, quiet);
}

/** `finding` with its reason, if the node could not resolve `host` and that is the name of a Service. */
function withServiceName(finding: Cause, host: string, pod: Pod, facts: Facts, use: string): Cause | undefined {
  if (!finding.evidence?.some((line) => saysUnresolved.test(line))) return undefined;
  const service = serviceNamed(host, pod.metadata.namespace, facts);
  if (!service && !/\.svc(\.|$)/.test(host)) return undefined;
  const { clusterIP = 'None' } = service?.spec ?? {};
  const address = clusterIP === 'None' ? 'the cluster IP of a Service' : `the Service's cluster IP ${clusterIP}`;
  return {
    ...finding,
    summary: `${finding.summary}; that is the name of a Service, and nodes do not use the cluster's DNS`,
    next: `write ${address} as ${use}, or give that address the name ${host} in /etc/hosts on each node`,
  };
}

/** The Service behind a cluster IP, or behind a node port of the node itself. */
function serviceAt(host: string, port: number, facts: Facts): Service | undefined {
  const isOwnNode = host === 'localhost' || host === '127.0.0.1';
  if (!isOwnNode && !/^[\d.]+$/.test(host)) return undefined;
  return facts
    .list(services, quiet)
    ?.find(({ spec }) => (isOwnNode ? spec.ports?.some(({ nodePort }) => nodePort === port) : spec.clusterIP === host));
}

/** A failed pull, and what the cluster knows of a registry that runs in it. */
export function withRegistryService(pull: Cause, image: string, pod: Pod, { facts, follow }: Walk): Cause[] {
  const [host = '', port = '443'] = registryOf(image).split(':');
  if (host === 'docker.io') return [pull];
  const named = withServiceName(pull, host, pod, facts, "the image's registry");
  if (named !== undefined) return [named];
  const service = facts.thorough ? serviceAt(host, Number(port), facts) : undefined;
  return [...(service ? follow(service).map(asNeeded).filter(isFault) : []), pull];
}

/** A failed mount of the volume that the kubelet's diagnosis names in `field`. */
export function withNfsService(mount: Cause, field: string, pod: Pod, { facts }: Walk): Cause {
  const volume = pod.spec.volumes?.[Number(/^spec\.volumes\[(\d+)\]/.exec(field)?.[1])];
  const claimName = volume?.persistentVolumeClaim?.claimName;
  const claim = claimName ? facts.get(persistentvolumeclaims, pod.metadata.namespace, claimName, quiet) : undefined;
  const bound = claim?.spec.volumeName && facts.get(persistentvolumes, undefined, claim.spec.volumeName, quiet);
  const server = (bound ? bound.spec.nfs : volume?.nfs)?.server;
  return (server && withServiceName(mount, server, pod, facts, 'nfs.server')) || mount;
}

import type { Container, Pod } from './types/core-v1.ts';

/** A port of the node that a pod wants for itself. */
export interface HostPort {
  /** `0.0.0.0`: on all addresses. */
  readonly ip: string;
  readonly protocol: string;
  readonly port: number;
}

/** Whether an init container keeps running beside the others. */
export const isSidecar = ({ restartPolicy }: Container): boolean => restartPolicy === 'Always';

export function hostPortsOf(pod: Pick<Pod, 'spec'>): HostPort[] {
  const ports: HostPort[] = [];
  for (const container of [...pod.spec.containers, ...(pod.spec.initContainers ?? []).filter(isSidecar)]) {
    for (const port of container.ports ?? []) {
      if (port.hostPort !== undefined && port.hostPort > 0) {
        ports.push({ ip: port.hostIP || '0.0.0.0', protocol: port.protocol || 'TCP', port: port.hostPort });
      }
    }
  }
  return ports;
}

/** Whether two pods cannot both have these: `0.0.0.0` overlaps with every address. */
export const collide = (one: HostPort, other: HostPort): boolean =>
  one.port === other.port &&
  one.protocol === other.protocol &&
  (one.ip === other.ip || one.ip === '0.0.0.0' || other.ip === '0.0.0.0');

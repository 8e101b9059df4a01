export type QosClass = 'Guaranteed' | 'Burstable' | 'BestEffort';

/** Where the kernel shows cgroups; on v1 there is a directory for each controller. */
export const cgroupMount = '/sys/fs/cgroup';

export interface CgroupHost {
  /** systemd names and owns cgroups (as slices), else they are plain directories. */
  readonly systemd: boolean;
  readonly cgroup2: boolean;
}

export const qosTiers: readonly QosClass[] = ['Guaranteed', 'Burstable', 'BestEffort'];

/** In the form the runtime's cgroup driver takes. */
export const cgroupName = (parts: readonly string[], systemd: boolean): string =>
  systemd ? `${parts.map((part) => part.replaceAll('-', '_')).join('-')}.slice` : `/${parts.join('/')}`;

/** The cgroup that all pods of a class are in; that of the guaranteed ones has the other two in it. */
export const tierName = (qos: QosClass): readonly string[] =>
  qos === 'Guaranteed' ? ['kubepods'] : ['kubepods', qos.toLowerCase()];

export const podCgroupName = (qos: QosClass, uid: string): readonly string[] => [...tierName(qos), `pod${uid}`];

/** `kubepods-burstable-podX.slice` lies in `kubepods.slice/kubepods-burstable.slice/`. */
export function slicePath(slice: string): string {
  const parts = slice.replace(/\.slice$/, '').split('-');
  return parts.map((_, index) => `${parts.slice(0, index + 1).join('-')}.slice`).join('/');
}

/** Where the cgroup of all pods is, below each hierarchy. */
export const podsCgroupPath = ({ systemd }: CgroupHost): string => cgroupName(tierName('Guaranteed'), systemd);

/** Where a pod's cgroup may be, below each hierarchy: its uid does not tell its QoS class. */
export function podCgroupPaths(uid: string, { systemd }: CgroupHost): readonly string[] {
  const names = qosTiers.map((qos) => cgroupName(podCgroupName(qos, uid), systemd));
  return systemd ? names.map(slicePath) : names;
}

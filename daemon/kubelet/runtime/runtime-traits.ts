import { own } from '../../lib/own-keys.ts';

/** The behaviour that CRI leaves open, and runtimes do differently. */
export interface RuntimeTraits {
  /** How archives of images get in: see `images/image-store.ts`. */
  readonly imageImport?: 'ctr' | 'containers-storage' | 'docker-daemon';
  /** The host's users keep images of their own in its store, with docker or podman. */
  readonly sharesImages?: true;
  /** The program that mounts image volumes. Absent: the runtime ignores the image of a mount, so there are none. */
  readonly imageVolumes?: 'kubelet' | 'runtime';
  /** Whether `ReopenContainerLog` works, without which the kubelet cannot rotate logs. */
  readonly reopensLogs: boolean;
  /** The first version that reads a container's CDI devices. Others ignore them without an error. */
  readonly cdiSince?: string;
  /** The kubelet can send a container's stop signal itself, if the runtime ignores CRI's field. */
  readonly relaysSignals?: true;
  /** The first version that reads that field, if its containers' statuses do not show it. */
  readonly stopSignalSince?: string;
}

/** By the name in the runtime's answer to `Version`. */
const runtimes: Readonly<Record<string, RuntimeTraits>> = {
  containerd: {
    imageImport: 'ctr',
    imageVolumes: 'kubelet',
    reopensLogs: true,
    cdiSince: '1.7.2',
    relaysSignals: true,
  },
  'cri-o': {
    imageImport: 'containers-storage',
    sharesImages: true,
    imageVolumes: 'runtime',
    reopensLogs: true,
    cdiSince: '1.28.0',
    stopSignalSince: '1.33.0',
  },
  docker: { imageImport: 'docker-daemon', sharesImages: true, reopensLogs: false },
};

const standard: RuntimeTraits = { imageVolumes: 'runtime', reopensLogs: true };

export const traitsOf = (runtimeName: string): RuntimeTraits => own(runtimes, runtimeName) ?? standard;

/** From 2.0 on, containerd sends its events to every listener, and starts a pod's containers in its sandbox's shim. */
export const isContainerd2 = ({
  runtimeName,
  runtimeVersion,
}: {
  runtimeName: string;
  runtimeVersion: string;
}): boolean => runtimeName === 'containerd' && Number(/\d+/.exec(runtimeVersion)?.[0]) >= 2;

import {
  ContainerConfig,
  type Device,
  type Mount,
  type UserNamespace,
} from '../../../proto/generated/cri/runtime/v1/api.ts';
import type { ContainerAllocateResponse } from '../../../proto/generated/deviceplugin/v1beta1/api.ts';
import type { Container, Pod } from '../../apimachinery/types/core-v1.ts';
import type { Image } from '../runtime/runtime.ts';
import { expandAll } from './expansion.ts';
import { containerAnnotations, containerLabels } from './labels.ts';
import { linuxResources, type NodeResources } from './resources.ts';
import { containerSecurityContext } from './security-context.ts';
import { criStopSignal } from './stop-signal.ts';

/** Path of a container's log below the sandbox's log directory. */
function containerLogPath(name: string, restartCount: number): string {
  return `${name}/${restartCount}.log`;
}

export interface ContainerOptions {
  readonly pod: Pod;
  readonly container: Container;
  readonly restartCount: number;
  readonly image: Image;
  readonly imageRef: string;
  readonly environment: ReadonlyMap<string, string>;
  readonly mounts: readonly Mount[];
  readonly devices?: readonly Device[];
  /** The devices, mounts and variables that device plugins require for the container. */
  readonly access: readonly ContainerAllocateResponse[];
  readonly node: NodeResources;
  readonly seccompDirectory: string;
  readonly targetId?: string;
  readonly userNamespace?: UserNamespace | undefined;
}

/** Translates a container of a pod for the runtime. */
export function containerConfig(options: ContainerOptions): ContainerConfig {
  const { pod, container, restartCount, environment, access } = options;
  const expanded = (words: readonly string[] | undefined): string[] =>
    expandAll(words ?? [], (name) => environment.get(name));
  return ContainerConfig.fromPartial({
    metadata: { name: container.name, attempt: restartCount },
    image: { image: options.imageRef, userSpecifiedImage: container.image ?? '' },
    command: expanded(container.command),
    args: expanded(container.args),
    workingDir: container.workingDir ?? '',
    // The pod's own word counts more than a plug-in's.
    envs: [...new Map([...access.flatMap(({ envs }) => Object.entries(envs)), ...environment])].map(([key, value]) => ({
      key,
      value,
    })),
    mounts: [
      ...options.mounts,
      ...access.flatMap(({ mounts }) => mounts.map(({ readOnly, ...paths }) => ({ ...paths, readonly: readOnly }))),
    ],
    devices: [...(options.devices ?? []), ...access.flatMap(({ devices }) => devices)],
    cdiDevices: access.flatMap(({ cdiDevices }) => cdiDevices),
    labels: containerLabels(pod, container),
    annotations: Object.assign(
      {},
      ...access.map(({ annotations }) => annotations),
      containerAnnotations(pod, container, restartCount),
    ),
    logPath: containerLogPath(container.name, restartCount),
    stdin: container.stdin ?? false,
    stdinOnce: container.stdinOnce ?? false,
    tty: container.tty ?? false,
    stopSignal: criStopSignal(container),
    linux: {
      resources: linuxResources(pod, container, options.node),
      securityContext: containerSecurityContext(options),
    },
  });
}

import {
  type ComponentReport,
  componentsCondition,
  failingDiskReason,
  failuresIn,
} from '../../apimachinery/balsa/component-report.ts';
import { equalJson } from '../../apimachinery/json-value.ts';
import { declaredFeatures } from '../../apimachinery/node-features.ts';
import { parseQuantity } from '../../apimachinery/quantity.ts';
import { formatTime } from '../../apimachinery/time.ts';
import type {
  ContainerImage,
  NodeAddress,
  NodeCondition,
  NodeStatus,
  NodeSystemInfo,
} from '../../apimachinery/types/core-v1.ts';
import type { Image } from '../runtime/runtime.ts';
import type { HostResources } from './host-facts.ts';

const maxImages = 50;
const maxMessageLength = 2000;
const maxNamesPerImage = 5;

export interface Pressures {
  readonly memory: boolean;
  readonly disk: boolean;
  readonly pid: boolean;
}

/** The resource that last ran short, for each kind of pressure. */
export type PressureCauses = Partial<Record<keyof Pressures, string>>;

export interface NodeFacts {
  readonly addresses: readonly NodeAddress[];
  readonly port: number;
  readonly info: NodeSystemInfo;
  readonly resources: HostResources;
  readonly images: readonly Image[];
  readonly features: Pick<NodeStatus, 'runtimeHandlers' | 'features'>;
  readonly pressures: Pressures;
  readonly pressureCauses?: PressureCauses;
  /** Names a failing disk that pods need. */
  readonly diskProblem?: string | undefined;
  /** Volumes that must not be detached from the node now. */
  readonly volumesInUse: readonly string[];
  readonly components?: ComponentReport | undefined;
  /** Why the node cannot run pods; undefined when it can. */
  readonly problem: string | undefined;
}

interface ConditionText {
  readonly status: 'True' | 'False';
  readonly reason: string;
  readonly message: string;
}

const pressureTexts = {
  MemoryPressure: {
    clear: ['KubeletHasSufficientMemory', 'kubelet has sufficient memory available'],
    pressed: ['KubeletHasInsufficientMemory', 'kubelet has insufficient memory available'],
  },
  DiskPressure: {
    clear: ['KubeletHasNoDiskPressure', 'kubelet has no disk pressure'],
    pressed: ['KubeletHasDiskPressure', 'kubelet has disk pressure'],
  },
  PIDPressure: {
    clear: ['KubeletHasSufficientPID', 'kubelet has sufficient PID available'],
    pressed: ['KubeletHasInsufficientPID', 'kubelet has insufficient PID available'],
  },
} as const;

type PressureType = keyof typeof pressureTexts;

function pressure(type: PressureType, pressed: boolean, cause: string | undefined): ConditionText {
  const [reason, message] = pressureTexts[type][pressed ? 'pressed' : 'clear'];
  return { status: pressed ? 'True' : 'False', reason, message: pressed && cause ? `${message}: ${cause}` : message };
}

function degradation(report: ComponentReport): ConditionText {
  const failures = failuresIn(report).map(
    ({ name, state, message }) => `${name} is ${state}${message && `: ${message}`}`,
  );
  return failures.length === 0
    ? { status: 'False', reason: 'NoComponentFails', message: 'no component of balsad reports a problem' }
    : { status: 'True', reason: 'ComponentFails', message: failures.join('; ').slice(0, maxMessageLength) };
}

function findings(facts: NodeFacts): [string, ConditionText][] {
  const { pressures, pressureCauses: causes, diskProblem, components, problem } = facts;
  const disk =
    diskProblem === undefined
      ? pressure('DiskPressure', pressures.disk, causes?.disk)
      : { ...pressure('DiskPressure', true, diskProblem), reason: failingDiskReason };
  const ready: ConditionText =
    problem === undefined
      ? { status: 'True', reason: 'KubeletReady', message: 'kubelet is posting ready status' }
      : { status: 'False', reason: 'KubeletNotReady', message: problem };
  const ofComponents: [string, ConditionText][] = components ? [[componentsCondition, degradation(components)]] : [];
  return [
    ...ofComponents,
    ['MemoryPressure', pressure('MemoryPressure', pressures.memory, causes?.memory)],
    ['DiskPressure', disk],
    ['PIDPressure', pressure('PIDPressure', pressures.pid, causes?.pid)],
    ['Ready', ready],
  ];
}

/** The kubelet's conditions with fresh heartbeats; those of others stay as they are. */
export function nodeConditions(facts: NodeFacts, old: readonly NodeCondition[], now: Date): NodeCondition[] {
  const time = formatTime(now);
  const ours = findings(facts).map(([type, text]): NodeCondition => {
    const before = old.find((condition) => condition.type === type);
    const since = before?.status === text.status ? before.lastTransitionTime : undefined;
    return { type, ...text, lastHeartbeatTime: time, lastTransitionTime: since ?? time };
  });
  const types = new Set(ours.map(({ type }) => type));
  return [...old.filter(({ type }) => !types.has(type)), ...ours];
}

/** The largest first. The runtime's own order changes from call to call. */
function nodeImages(images: readonly Image[]): ContainerImage[] {
  return images
    .map(({ repoDigests, repoTags, size }) => ({
      names: [...repoDigests.toSorted(), ...repoTags.toSorted()].slice(0, maxNamesPerImage),
      sizeBytes: Number(size),
    }))
    .sort((a, b) => b.sizeBytes - a.sizeBytes || (a.names.join() < b.names.join() ? -1 : 1))
    .slice(0, maxImages);
}

/**
 * The resources that an administrator or an add-on has put on the Node. Their names have a domain, and it may be one of
 * Kubernetes' own: node-feature-discovery uses `feature.node.kubernetes.io`.
 */
function advertised(capacity: NodeStatus['capacity']): Readonly<Record<string, string>> {
  return Object.fromEntries(Object.entries(capacity ?? {}).filter(([name]) => name.includes('/')));
}

/** As the API stores quantities (`0Ki` is `0`): any other spelling would look like a change at every comparison. */
const canonical = (resources: Readonly<Record<string, string>>): Record<string, string> =>
  Object.fromEntries(Object.entries(resources).map(([name, text]) => [name, parseQuantity(text).toString()]));

/** All of a node's status that the kubelet writes. */
export function nodeStatus(facts: NodeFacts, old: NodeStatus, now: Date = new Date()): NodeStatus {
  const { volumesInUse: _, runtimeHandlers: _handlers, features: _features, ...rest } = old;
  return {
    ...rest,
    ...(facts.volumesInUse.length === 0 ? {} : { volumesInUse: [...facts.volumesInUse] }),
    addresses: [...facts.addresses],
    capacity: { ...advertised(old.capacity), ...canonical(facts.resources.capacity) },
    allocatable: { ...advertised(old.capacity), ...canonical(facts.resources.allocatable) },
    conditions: nodeConditions(facts, old.conditions ?? [], now),
    daemonEndpoints: { kubeletEndpoint: { Port: facts.port } },
    nodeInfo: facts.info,
    images: nodeImages(facts.images),
    declaredFeatures: [...declaredFeatures],
    ...facts.features,
  };
}

/** Whether two statuses differ by more than heartbeats and the order of conditions, which a patch does not change. */
export function differs(a: NodeStatus, b: NodeStatus): boolean {
  const strip = ({ conditions = [], ...rest }: NodeStatus): object => ({
    ...rest,
    conditions: Object.fromEntries(conditions.map(({ lastHeartbeatTime: _, ...one }) => [one.type, one])),
  });
  return !equalJson(strip(a), strip(b));
}

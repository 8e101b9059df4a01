// How bad each cause is that `balsactl why` can find. A check says what it has seen, and takes the level from here.
// The rule for replicated volumes takes its level from here too.
import { type Finding, isFault, type Level } from '../finding.ts';
import type { NodeProblem } from './node-conditions.ts';
import { graceMs, podGraceMs } from './progress.ts';

/** A wait, which gets the level `late` when it has lasted for `limitMs`. */
const after = (limitMs: number, late: Level = 'down') => ({ limitMs, late });

/** A key is the id of a cause, which scripts rely on, or `id/case` for a case of it that has another level. */
const levels = {
  // Containers
  CrashLoop: 'down',
  ContainerFailed: 'down',
  ContainerExits: 'down',
  OOMKilled: 'down',
  CommandNotFound: 'down',
  CannotStart: 'down',
  RunAsNonRoot: 'down',
  ImagePull: 'down',
  Restarted: 'will-break',
  'Restarted/soon': 'waiting',
  'Restarted/onceWithoutCause': 'note',
  LoggedError: 'will-break',
  LimitReached: 'will-break',
  ReadinessProbe: 'down',
  'ReadinessProbe/ofJob': 'note',
  LivenessProbe: 'down',
  'LivenessProbe/idle': 'will-break',
  StartupProbe: 'down',

  // Pods
  ReadinessGate: 'down',
  MissingConfigMap: 'down',
  MissingSecret: 'down',
  MissingKey: 'down',
  'MissingKey/ofSubPath': 'will-break',
  MountFailed: 'down',
  SandboxFailed: 'down',
  Evicted: 'down',
  PodFailed: 'down',
  Starting: 'waiting',
  'Starting/late': 'down',
  'Starting/awaitsHost': after(30_000),
  InitWaits: 'note',
  SidecarRuns: after(30_000, 'will-break'),
  ShimUnresponsive: 'down',
  Unschedulable: 'down',
  SchedulingGates: 'down',
  'SchedulingGates/queued': 'note',
  NoScheduler: after(podGraceMs),

  // Workloads
  Quota: 'down',
  LimitRange: 'down',
  PodSecurity: 'down',
  AdmissionDenied: 'down',
  WebhookDown: 'down',
  PluginFailed: 'down',
  MissingServiceAccount: 'down',
  CreateFailed: 'down',
  'CreateFailed/lifted': 'waiting',
  RolloutPaused: 'note',
  'RolloutPaused/withoutPods': 'down',
  RolloutStuck: 'down',
  'RolloutStuck/byFault': 'note',
  /** A Deployment's default progressDeadlineSeconds. */
  'RolloutStuck/still': after(600_000),
  RollingOut: 'waiting',
  NoEligibleNode: 'note',
  JobFailed: 'down',
  JobStuck: 'down',
  'JobStuck/hangs': 'will-break',
  'JobStuck/skipsRuns': 'note',
  Suspended: 'note',
  Autoscaler: 'will-break',
  'Autoscaler/withoutTarget': 'down',
  MixedBuilds: 'will-break',

  // Services and routes
  SelectorMatchesNothing: 'down',
  SelectorMismatch: 'down',
  'SelectorMismatch/mayBeMeant': 'will-break',
  TargetPort: 'down',
  /** A container without a readiness probe is ready before it listens. */
  'TargetPort/closed': after(10_000),
  'TargetPort/unproven': 'will-break',
  NoEndpoints: 'down',
  'NoEndpoints/mayBeMeant': 'will-break',
  ScaledToZero: 'note',
  LoadBalancerPending: after(60_000),
  'LoadBalancerPending/refused': 'down',
  NetworkPolicy: 'down',
  'NetworkPolicy/mayBeMeant': 'note',
  ExternalName: 'down',
  NameNotResolved: 'will-break',
  'NameNotResolved/forClient': 'down',
  ConnectionFailed: 'will-break',
  'ConnectionFailed/forClient': 'down',
  RequestFailed: 'will-break',
  'RequestFailed/inBackend': 'down',
  MissingService: 'down',
  'MissingService/ofStatefulSet': 'will-break',
  MissingServicePort: 'down',
  TLSSecret: 'down',
  Certificate: 'down',
  /** The leader batches changes. */
  'Certificate/notOrdered': after(10_000),
  'Certificate/ordered': 'waiting',
  'Certificate/hasAnother': 'note',
  'Certificate/untrusted': 'will-break',
  IngressClass: 'down',
  'IngressClass/withoutAddress': 'will-break',
  MissingGateway: 'down',
  RouteRejected: 'down',
  'RouteRejected/servedAnyway': 'will-break',

  // Volumes
  MissingClaim: 'down',
  MissingStorageClass: 'down',
  WaitForFirstConsumer: 'waiting',
  'WaitForFirstConsumer/unused': 'note',
  ClaimUnbound: 'down',
  'ClaimUnbound/unmatched': after(5_000),
  'ClaimUnbound/provisioning': after(60_000),
  ClaimLost: 'down',
  VolumeReleased: 'down',
  'VolumeReleased/reclaiming': 'waiting',
  'VolumeReleased/retained': 'note',
  VolumeMissing: 'down',
  VolumeOperation: 'waiting',
  'VolumeOperation/stuck': 'down',
  'VolumeReplication/Protected': 'note',
  'VolumeReplication/Off': 'note',
  'VolumeReplication/Syncing': 'waiting',
  /** The volume works, but its replication does not, and the next failure can lose data. */
  'VolumeReplication/Degraded': 'down',
  'VolumeReplication/Unknown': 'will-break',
  'VolumeReplication/Paused': 'down',
  'VolumeReplication/Waiting': 'down',
  VolumeUnused: 'will-break',

  // Nodes
  NodeNotReady: 'down',
  NodeProblem: 'will-break',
  ComponentFailed: 'down',
  MissingNode: 'down',
  Failover: 'down',
  'Failover/outlook': 'note',
  DisruptionBudget: 'down',
  'DisruptionBudget/withoutDrain': 'note',

  // Any object
  Implausible: 'down',
  Candidates: 'note',
  StaleSettings: 'will-break',
  ReleaseFailed: 'down',
  /** Twice helm's default timeout. */
  'ReleaseFailed/pending': after(600_000),
  MissingObject: 'down',
  Finalizer: after(graceMs.finalizing),
  'Finalizer/inUse': 'down',
  'Finalizer/awaitsOthers': 'waiting',
  Terminating: 'waiting',
  'Terminating/stuck': 'down',
  Condition: 'down',
  'Condition/pending': 'waiting',
  WarningEvent: 'will-break',
  'WarningEvent/keepsFailing': 'down',
} as const satisfies Record<string, Level | ReturnType<typeof after>>;

/** These have the level that a rule, `levelOfNodeProblem` or `levelOfDoubt` gives them. */
const otherIds = [
  'VolumeSpace',
  'NodePressure',
  'PodNetworkDegraded',
  'Cordoned',
  'SuspectVariable',
  'UnknownField',
] as const;

export type Case = keyof typeof levels;
type IdOf<Key> = Key extends `${infer Id}/${string}` ? Id : Key;
export type CauseId = IdOf<Case> | (typeof otherIds)[number];

const idOf = (key: string): CauseId => key.split('/')[0] as CauseId;

/** docs/reference/why.md lists them. */
export const causeIds: readonly CauseId[] = [...new Set([...Object.keys(levels), ...otherIds].map(idOf))];

export interface Rating extends Pick<Finding, 'level' | 'warns'> {
  readonly id: CauseId;
}

/** Returns the id and the level of a cause. `waitedMs`: how long it has lasted, for the cases that begin as a wait. */
export function rated(key: Case, waitedMs = 0): Rating {
  const entry = levels[key];
  const level = typeof entry === 'string' ? entry : waitedMs < entry.limitMs ? 'waiting' : entry.late;
  // A pod whose volume has only one good copy must not be called healthy.
  return { id: idOf(key), level, ...(key === 'VolumeReplication/Syncing' && { warns: true }) };
}

/**
 * | weight | while the application works | when it fails |
 * |---|---|---|
 * | `proven` | a cause | a cause |
 * | `odd` | a warning | a cause |
 * | `likely` | not said | a cause |
 * | `remarkable` | a note | a note |
 * | `possible` | not said | a candidate, unless a cause is found |
 */
export type Weight = 'proven' | 'odd' | 'likely' | 'remarkable' | 'possible';

/** For something in a spec that does not fit what the cluster holds. `suspicion`: the level of a failure that nothing explains. */
export function levelOfDoubt(weight: Weight, suspicion: Level | undefined): Level | undefined {
  if (weight === 'remarkable') return 'note';
  if (weight === 'proven' || (suspicion === 'down' && weight !== 'possible')) return 'down';
  return weight === 'odd' || (weight === 'likely' && suspicion) ? 'will-break' : undefined;
}

export function levelOfNodeProblem(problem: NodeProblem, isOffOnPurpose: boolean): Level {
  if (problem.type === 'TooManyPods') return 'will-break';
  return problem.isFault && !isOffOnPurpose ? 'down' : 'note';
}

// The same cause weighs differently for the objects that depend on the one that has it.

/** The object works in spite of it, or has not needed what fails yet. */
export const asWarning = <T extends Finding>(finding: T): T => ({ ...finding, level: 'will-break' });

/** A fault passes for a wait while the object is still within its time to start, or is about to be tried again. */
export const asAwaited = <T extends Rating>(finding: T): T =>
  isFault(finding) ? { ...finding, level: 'waiting' } : finding;

/** A Service without endpoints may be meant to rest, but it fails whoever needs it. */
export const asNeeded = <T extends Finding>(finding: T): T =>
  finding.id === 'ScaledToZero' || finding.id === 'NoEndpoints' ? { ...finding, level: 'down' } : finding;

/** For the cause of a pod that has been replaced. `isOver`: it was the only such pod, and all replicas are ready. */
export const asPast = <T extends Finding>(finding: T, isOver: boolean): T => ({
  ...finding,
  level: isOver ? 'note' : 'will-break',
});

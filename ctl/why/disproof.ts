// Whether a walk over a supposed cluster shows that a fault is absent there.
//
// That the walk does not report the fault is not enough. The fault may be one that only a status tells of, and no status is
// supposed. The walk may not have come to the object, or could not read what decides the check, or has stopped at another
// fault before it. In each of these cases the fault is unknown or hidden, and `why` must not say that it would not exist.
import { type CauseId, isTrouble, keyOfName, type TracedCause } from './explanation.ts';

/** What the checks of one object could read. */
export interface Sight {
  /** For each resource that they have asked for, the objects and lists of it that could not be read. */
  readonly unknown: Map<string, Set<string>>;
  /** A check has thrown an error. */
  hasFailed: boolean;
  /** They have seen which ports a pod listens on. */
  hasSeenPorts: boolean;
}

export interface Outcome {
  /** Of every level. */
  readonly causes: readonly TracedCause[];
  /** By `keyOfName`, for each object that the walk has checked. */
  readonly sights: ReadonlyMap<string, Sight>;
}

/** The causes that the checks work out from what users write, so that they can also work out their absence. */
const ofSpecs: ReadonlySet<CauseId> = new Set([
  ...(['MissingConfigMap', 'MissingSecret', 'MissingKey', 'MissingServiceAccount', 'MissingObject'] as const),
  ...(['MissingService', 'MissingServicePort', 'MissingGateway', 'MissingClaim', 'MissingStorageClass'] as const),
  ...(['MissingNode', 'Implausible', 'SuspectVariable', 'UnknownField', 'InitWaits', 'VolumeUnused'] as const),
  ...(['SelectorMatchesNothing', 'SelectorMismatch', 'TargetPort', 'NoEndpoints', 'ScaledToZero'] as const),
  ...(['LoadBalancerPending', 'NetworkPolicy', 'ExternalName', 'TLSSecret', 'IngressClass'] as const),
  ...(['Quota', 'LimitRange', 'PodSecurity', 'AdmissionDenied', 'WebhookDown'] as const),
  ...(['RolloutPaused', 'Suspended', 'Autoscaler', 'DisruptionBudget', 'Finalizer', 'Terminating'] as const),
]);

const objectOf = ({ path }: TracedCause): string => keyOfName(path.at(-1)!);

/** `present` has `fault`. `supposed` is the same walk with some objects exchanged. */
export function isDisproved(fault: TracedCause, present: Outcome, supposed: Outcome): boolean {
  const object = objectOf(fault);
  const [seenNow, seenThen] = [present.sights.get(object), supposed.sights.get(object)];
  if (!ofSpecs.has(fault.id) || seenNow === undefined || seenThen === undefined) return false;
  // Only a resource that was read to find the fault can decide it. An object without a fault gets further checks.
  const isLessKnown = [...seenNow.unknown].some(([resource, now]) =>
    [...(seenThen.unknown.get(resource) ?? [])].some((name) => !now.has(name)),
  );
  if (isLessKnown || seenThen.hasFailed) return false;
  if (fault.id === 'TargetPort' && seenNow.hasSeenPorts && !seenThen.hasSeenPorts) return false;

  const isOld = ({ id, summary, level }: TracedCause): boolean =>
    present.causes.some(
      (one) => objectOf(one) === object && one.id === id && one.summary === summary && one.level === level,
    );
  // Without a log to confirm it, the same mistake may be only a note. A policy's note says that it admits some clients.
  const isSameMistake = (cause: TracedCause): boolean =>
    cause.id === fault.id && (isTrouble(cause) || (cause.id !== 'NetworkPolicy' && !isOld(cause)));
  const mayHide = (cause: TracedCause): boolean => ofSpecs.has(cause.id) && isTrouble(cause) && !isOld(cause);
  return !supposed.causes.some((cause) => objectOf(cause) === object && (isSameMistake(cause) || mayHide(cause)));
}

// Whether a failure takes its application down. If not, it can wait until the morning.
import type { KubernetesObject } from '../../apimachinery/resource.ts';
import type { Pod } from '../../apimachinery/types/core-v1.ts';
import { type Finding, isFault, type Standing } from '../finding.ts';
import { type Subject, subjectText } from '../problem.ts';
import { isServing } from './pod-trouble.ts';

interface Application extends KubernetesObject {
  readonly spec?: {
    readonly replicas?: number;
    readonly restartPolicy?: string;
    readonly updateStrategy?: { readonly type?: string };
  };
  readonly status?: { readonly updatedReplicas?: number };
}

/**
 * `application` is the topmost workload of what fails, or a pod that has none. `serves`: one of its pods is sound.
 *
 * A Deployment's pods stand in for each other. A DaemonSet's do not, and a StatefulSet's failing pod may be the primary
 * of a database. Only an update that stops at its first pods leaves a StatefulSet as it was.
 */
export function isOutage(application: KubernetesObject, serves: boolean): boolean {
  const { kind, spec, status } = application as Application;
  const runsToItsEnd = kind === 'Job' || kind === 'CronJob' || /^(Never|OnFailure)$/.test(spec?.restartPolicy ?? '');
  if (runsToItsEnd) return false;

  const isUpdating =
    spec?.updateStrategy?.type === 'RollingUpdate' && (status?.updatedReplicas ?? 0) < (spec.replicas ?? 1);
  const hasStandIns = kind === 'Deployment' || (kind === 'StatefulSet' && isUpdating);
  return !(hasStandIns && serves);
}

const failureAt = (isDown: boolean) =>
  isDown ? ({ level: 'down' } as const) : ({ level: 'will-break', hasFailed: true } as const);

/** The standing of an application in which something fails. */
export const levelOf = (application: KubernetesObject, serves: boolean) => failureAt(isOutage(application, serves));

interface TracedFinding extends Finding {
  /** The objects that have it. */
  readonly objects: readonly Subject[];
  /** The way to the first of them from the object that is judged, with both ends. */
  readonly path: readonly Subject[];
}

/** Returns the pods of a Service, or of the workload that is judged. Undefined: they are not known. */
type PodsOf = (owner: Subject) => readonly Pod[] | undefined;

function takesDown(object: KubernetesObject, faults: readonly TracedFinding[], now: number, podsOf: PodsOf): boolean {
  const harmed = new Set(faults.flatMap(({ objects, path }) => [...objects, ...path]).map(subjectText));
  const isSound = (pod: Pod): boolean => {
    const { namespace, name = '' } = pod.metadata;
    return isServing(pod, now) && !harmed.has(subjectText({ kind: 'Pod', namespace, name }));
  };
  const serves = (owner: Subject): boolean => podsOf(owner)?.some(isSound) ?? false;
  // The fault is that of a pod behind a Service, whose other pods take the requests.
  const isBypassed = ({ path }: TracedFinding): boolean => {
    const index = path.findIndex(({ kind }) => kind === 'Service');
    return index >= 0 && path[index + 1]?.kind === 'Pod' && serves(path[index]!);
  };

  const { apiVersion, kind = '', metadata: { namespace, name = '' } = {}, spec } = object as Application;
  if (['HorizontalPodAutoscaler', 'APIService'].includes(kind)) return faults.some(({ path }) => path.length > 1);
  if (['Service', 'Ingress', 'HTTPRoute', 'GRPCRoute'].includes(kind)) return !faults.every(isBypassed);

  const isReplicated = apiVersion === 'apps/v1' && ['Deployment', 'StatefulSet'].includes(kind);
  // An only pod serves just until its next eviction.
  const isEvicted = (spec?.replicas ?? 1) === 1 && faults.some(({ id }) => id === 'Evicted');
  return isOutage(object, isReplicated && !isEvicted && serves({ kind, namespace, name }));
}

/** Judges an object by the findings about it and about all that it depends on. */
export function standingBy(
  object: KubernetesObject,
  findings: readonly TracedFinding[],
  now: number,
  podsOf: PodsOf,
): Standing {
  const faults = findings.filter(isFault);
  if (faults.length > 0) return failureAt(takesDown(object, faults, now, podsOf));
  const levels = new Set(findings.map(({ level }) => level));
  return { level: levels.has('waiting') ? 'waiting' : levels.has('will-break') ? 'will-break' : 'note' };
}

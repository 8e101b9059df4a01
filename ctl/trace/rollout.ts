import { equalJson } from '../../daemon/apimachinery/json-value.ts';
import type { KubernetesObject } from '../../daemon/apimachinery/resource.ts';
import type { Deployment, ReplicaSet } from '../../daemon/apimachinery/types/apps-v1.ts';
import { deployments, replicasets } from '../../daemon/apimachinery/types/resources.ts';
import type { PodRecord } from './pod-marks.ts';
import type { Revision, Source } from './source.ts';
import { instantOf, instantOfTimestamp, type Mark } from './steps.ts';

/** A Deployment's last rollout or scaling. */
export interface Rollout {
  /** Up to the ReplicaSet. */
  readonly marks: readonly Mark[];
  readonly completion: Mark;
  /** Undefined until the controller has acted. */
  readonly replicaSet: ReplicaSet | undefined;
  /** The period in which it created pods, widened to whole seconds. */
  readonly period: { readonly from: number; readonly to: number };
  /** False for a pod from before it, and for one that replaces another after it. */
  hasCreated(record: PodRecord): boolean;
}

export const isOwnedBy = ({ metadata }: KubernetesObject, owner: KubernetesObject): boolean =>
  metadata?.ownerReferences?.some(({ uid, controller }) => controller === true && uid === owner.metadata?.uid) === true;

export const selectorOf = ({ spec }: Deployment | ReplicaSet): string =>
  Object.entries(spec?.selector?.matchLabels ?? {})
    .map(([key, value]) => `${key}=${value}`)
    .join(',');

/** Says what a change asks for; undefined if that is no rollout or scaling. */
function requestOf({ type, before, object }: Revision<Deployment>): string | undefined {
  if (type === 'Created') return 'create';
  const [old, spec] = [before?.spec, object?.spec];
  if (old === undefined || spec === undefined) return undefined;
  if (!equalJson(old.template, spec.template)) return 'new pod template';
  if (old.replicas !== spec.replicas) return `scale from ${old.replicas} to ${spec.replicas}`;
  return old.paused === true && spec.paused !== true ? 'resume' : undefined;
}

const isObserved = ({ metadata, status }: Deployment): boolean =>
  (status?.observedGeneration ?? 0) >= (metadata.generation ?? 0);

function isComplete(deployment: Deployment | undefined): boolean {
  if (deployment === undefined || !isObserved(deployment)) return false;
  const { replicas, updatedReplicas, availableReplicas } = deployment.status ?? {};
  return [replicas, updatedReplicas, availableReplicas].every(
    (count) => (count ?? 0) === (deployment.spec?.replicas ?? 1),
  );
}

/** The one with the Deployment's present template. */
function currentReplicaSet(deployment: Deployment, sets: readonly ReplicaSet[]): ReplicaSet | undefined {
  const templateOf = ({ spec }: Deployment | ReplicaSet): unknown => {
    const { metadata, ...template } = spec?.template ?? {};
    return { ...template, metadata: { ...metadata, labels: { ...metadata?.labels, 'pod-template-hash': undefined } } };
  };
  return sets.find((set) => isOwnedBy(set, deployment) && equalJson(templateOf(set), templateOf(deployment)));
}

const by = 'deployment controller';

function completionMark({ spec, status }: Deployment, end: Mark['end']): Mark {
  const counts = `${status?.updatedReplicas ?? 0} updated and ${status?.availableReplicas ?? 0} available of ${spec?.replicas ?? 1}`;
  return { step: 'complete', by, detail: end === undefined ? counts : '', end };
}

function setMark(deployment: Deployment, replicaSet: ReplicaSet | undefined, end: Mark['end']): Mark {
  const missing = deployment.spec?.paused === true ? 'the Deployment is paused' : 'no ReplicaSet yet';
  return { step: 'replicaset', by, detail: replicaSet?.metadata.name ?? missing, end };
}

/** Without the request's revision: the last new template, by timestamps. */
function fromTimestamps(deployment: Deployment, replicaSet: ReplicaSet | undefined): Rollout {
  const progress = deployment.status?.conditions?.find(({ type }) => type === 'Progressing');
  const isOver = progress?.reason === 'NewReplicaSetAvailable';
  const to = isOver ? Date.parse(progress.lastUpdateTime ?? '') : Infinity;
  const requested =
    deployment.metadata.generation === 1 ? instantOfTimestamp(deployment.metadata.creationTimestamp) : 'unknown';
  return {
    marks: [
      { step: 'request', by: 'client', detail: '', end: requested },
      setMark(deployment, replicaSet, replicaSet && instantOfTimestamp(replicaSet.metadata.creationTimestamp)),
    ],
    completion: completionMark(
      deployment,
      isOver ? instantOfTimestamp(progress.lastUpdateTime) : isComplete(deployment) ? 'unknown' : undefined,
    ),
    replicaSet,
    period: { from: 0, to },
    hasCreated: ({ pod }) => Date.parse(pod.metadata.creationTimestamp ?? '') <= to,
  };
}

export async function readRollout(source: Source, deployment: Deployment): Promise<Rollout> {
  const [revisions, sets] = await Promise.all([
    source.revisions(deployments, deployment.metadata.name!, (revision) => requestOf(revision) !== undefined),
    source.list(replicasets, { labelSelector: selectorOf(deployment) }),
  ]);
  const replicaSet = currentReplicaSet(deployment, sets ?? []);
  const [request] = revisions;
  const detail = request && requestOf(request);
  let rollout: Rollout;
  if (request === undefined || detail === undefined) rollout = fromTimestamps(deployment, replicaSet);
  else {
    const setRevisions =
      replicaSet === undefined
        ? []
        : await source.revisions(replicasets, replicaSet.metadata.name!, ({ revision }) => revision < request.revision);
    const acted = setRevisions.find(
      ({ revision, before, object }) =>
        revision > request.revision && before?.spec?.replicas !== object?.spec?.replicas,
    );
    const completed = revisions.find(({ object }) => isComplete(object));
    const actedAt =
      acted === undefined ? (replicaSet && isObserved(deployment) ? 'unknown' : undefined) : instantOf(acted);
    const exactly = (revision: Revision<Deployment> | undefined): number | undefined =>
      revision?.isTimeExact === true ? Date.parse(revision.time!) : undefined;
    rollout = {
      marks: [
        { step: 'request', by: request.manager ?? 'client', detail, end: instantOf(request) },
        setMark(deployment, replicaSet, actedAt),
      ],
      completion: completionMark(deployment, completed && instantOf(completed)),
      replicaSet,
      period: { from: Math.floor((exactly(request) ?? 0) / 1000) * 1000, to: exactly(completed) ?? Infinity },
      hasCreated: ({ revisions: [created] }) =>
        created !== undefined &&
        created.revision > request.revision &&
        created.revision < (completed?.revision ?? Infinity),
    };
  }
  return sets === undefined ? { ...rollout, marks: rollout.marks.slice(0, 1) } : rollout;
}

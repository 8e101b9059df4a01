import type { KubernetesObject, Resource } from '../../daemon/apimachinery/resource.ts';
import type { Pod } from '../../daemon/apimachinery/types/core-v1.ts';
import { deployments, events, pods, replicasets } from '../../daemon/apimachinery/types/resources.ts';
import type { ControlApi } from '../client/api-client.ts';
import { isNotFound } from '../client/errors.ts';
import { UsageError } from '../command-line/usage-error.ts';
import { objectPath } from '../history/object-path.ts';
import type { ObjectReference } from '../objects/objects.ts';
import { endpointMarks } from './endpoint-marks.ts';
import { containerEvents } from './kubelet-events.ts';
import { firstWhere, isReady, type PodRecord, podMarks, readySince } from './pod-marks.ts';
import { isOwnedBy, type Rollout, readRollout, selectorOf } from './rollout.ts';
import { type Revision, Source } from './source.ts';
import { type Mark, stepsOf, type TraceStep } from './steps.ts';

export interface Trace {
  /** Such as `deployment/web`. */
  readonly object: string;
  readonly namespace: string;
  /** The pod whose way is shown. */
  readonly pod?: string | undefined;
  readonly isFinished: boolean;
  readonly totalMs: number;
  /** The index of the step that took longest. */
  readonly slowest?: number | undefined;
  readonly steps: readonly TraceStep[];
  readonly notes: readonly string[];
}

interface Way {
  readonly marks: readonly Mark[];
  readonly pod?: Pod;
  /** No step is to come, reached or not. */
  readonly isOver?: boolean;
}

/** The number of a rollout's pods whose exact times are read, to find the pod that finished last. */
const candidatePods = 20;

async function revisionsOfPod(source: Source, name: string): Promise<Revision<Pod>[]> {
  return source.revisions(pods, name, ({ type }) => type === 'Created');
}

function recordOf(pod: Pod, revisions: readonly Revision<Pod>[]): PodRecord {
  const isWhole = revisions[0]?.type === 'Created' && revisions[0].object?.metadata.uid === pod.metadata.uid;
  if (!isWhole || revisions.some(({ missed }) => missed !== undefined)) return { pod, revisions: [] };
  // The last revision may be newer than `pod`, which was read first.
  return { pod: revisions.at(-1)?.object ?? pod, revisions };
}

async function wayOfPod(source: Source, record: PodRecord): Promise<Mark[]> {
  const { pod, revisions } = record;
  const [podEvents = [], endpoints] = await Promise.all([
    revisions.length === 0 ? [] : source.list(events, { fieldSelector: `involvedObject.uid=${pod.metadata.uid}` }),
    endpointMarks(source, record),
  ]);
  // The Events were read after the server last told its time.
  const marks = podMarks(record, containerEvents(podEvents), source.now + 1000, source.notes);
  return marks.at(-1)?.step === 'ready' ? [...marks, ...endpoints] : marks;
}

/** The pods of a rollout, and the one of them that is not ready or was ready last. */
async function lastPodOf(source: Source, rollout: Rollout): Promise<{ count: number; last: PodRecord | undefined }> {
  const { replicaSet, period } = rollout;
  if (replicaSet === undefined) return { count: 0, last: undefined };
  const roughly = (pod: Pod): number => (isReady(pod) ? Date.parse(readySince(pod) ?? '') : Number.MAX_SAFE_INTEGER);
  const candidates = ((await source.list(pods, { labelSelector: selectorOf(replicaSet) })) ?? [])
    .filter((pod) => {
      const created = Date.parse(pod.metadata.creationTimestamp ?? '');
      // The servers' clocks may differ a little.
      return isOwnedBy(pod, replicaSet) && created >= period.from - 1000 && created <= period.to + 1000;
    })
    .sort((a, b) => roughly(b) - roughly(a));
  const records = await Promise.all(
    candidates
      .slice(0, candidatePods)
      .map(async (pod) => recordOf(pod, await revisionsOfPod(source, pod.metadata.name!))),
  );
  const readyAt = (record: PodRecord): number => {
    const time = firstWhere(record, isReady)?.time;
    return time === undefined ? roughly(record.pod) : Date.parse(time);
  };
  const own = records.filter((record) => rollout.hasCreated(record)).sort((a, b) => readyAt(b) - readyAt(a));
  return { count: candidates.length - records.length + own.length, last: own[0] };
}

async function traceDeployment(source: Source, name: string): Promise<Way> {
  const rollout = await readRollout(source, await source.get(deployments, name));
  const { count, last } = await lastPodOf(source, rollout);
  const { marks, completion } = rollout;
  if (last === undefined) {
    if (completion.end !== undefined) source.notes.add('this change created no pod that still exists');
    return { marks: [...marks, completion] };
  }
  if (count > 1)
    source.notes.add(
      `this is the last of ${count} new pods; in a rolling update, create includes the wait for earlier ones`,
    );
  const way = await wayOfPod(source, last);
  return { marks: [...marks, ...way, ...(completion.end === undefined ? [completion] : [])], pod: last.pod };
}

async function ownerOf<T extends KubernetesObject>(
  source: Source,
  object: KubernetesObject | undefined,
  resource: Resource<T>,
): Promise<T | undefined> {
  const reference = object?.metadata?.ownerReferences?.find(
    ({ controller, kind }) => controller && kind === resource.kind,
  );
  const owner = reference && (await source.find(resource, reference.name));
  return owner !== undefined && isOwnedBy(object!, owner) ? owner : undefined;
}

async function tracePod(source: Source, name: string): Promise<Way> {
  let notFound: unknown;
  const live = await source.get(pods, name).catch((error: unknown) => {
    if (!isNotFound(error)) throw error;
    notFound = error;
    return undefined;
  });
  const revisions = await revisionsOfPod(source, name);
  const pod = live ?? revisions.at(-1)?.before;
  if (pod === undefined) throw notFound;
  if (live === undefined) source.notes.add('the pod is deleted');
  const record = recordOf(pod, revisions);
  const replicaSet = await ownerOf(source, pod, replicasets);
  const deployment = await ownerOf(source, replicaSet, deployments);
  const rollout = deployment && (await readRollout(source, deployment));
  const isOfRollout =
    rollout?.replicaSet !== undefined && isOwnedBy(pod, rollout.replicaSet) && rollout.hasCreated(record);
  const marks = [...(isOfRollout ? rollout.marks : []), ...(await wayOfPod(source, record))];
  return { marks, pod, isOver: live === undefined || pod.status?.phase === 'Failed' };
}

const tracers = new Map([
  ['apps/deployments', traceDeployment],
  ['/pods', tracePod],
]);

/** Follows a Deployment's last rollout or scaling, or a pod, from the request to the endpoint. */
export async function traceObject(api: ControlApi, reference: ObjectReference): Promise<Trace> {
  const { served } = await objectPath(api.text, reference);
  const tracer = tracers.get(`${served.group}/${served.resource}`);
  if (tracer === undefined) throw new UsageError(`${served.resource} cannot be traced: name a Deployment or a pod`);
  const source = new Source(api, reference.namespace || 'default');
  const { marks, pod, isOver } = await tracer(source, reference.name);
  const found = stepsOf(marks, source.now);
  const steps = found.steps.map(
    ({ tookMs, ...step }): TraceStep =>
      tookMs === undefined || (isOver && step.state === 'waiting') ? step : { ...step, tookMs },
  );
  const precisions = new Set(steps.map(({ precision }) => precision));
  if (precisions.has('second'))
    source.notes.add(
      "~ marks times that the history no longer has: they are the objects' own timestamps, in whole seconds, of the last such event",
    );
  if (precisions.has('upperBound')) source.notes.add('< marks steps that ended at that time or earlier');
  if (found.isClockWrong)
    source.notes.add('the clocks of the machines disagree, so the times between them are wrong; none is shown below 0');
  const took = steps.map(({ tookMs }) => tookMs ?? 0);
  return {
    object: `${served.kind.toLowerCase()}/${reference.name}`,
    namespace: source.namespace,
    pod: pod?.metadata.name,
    isFinished: steps.every(({ state }) => state === 'done'),
    totalMs: took.reduce((sum, ms) => sum + ms, 0),
    slowest: took.some((ms) => ms > 0) ? took.indexOf(Math.max(...took)) : undefined,
    steps,
    notes: [...source.notes],
  };
}

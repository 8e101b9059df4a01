// When the kubelet looks at a container's limits, and how long the condition LimitReached stands.
//
// The condition is about one run, and its time says which. For a run that has ended, the time is the run's `finishedAt`.
// For the present run, it is later than the run's `startedAt`. A reader uses the condition for no other run.
//
// There is no timer here. The pod's worker calls this at each of its steps, which is once a minute for a pod at rest. Of a
// pod that has not used the CPU since, only that is read. Disks and shares are measured only for a container that fails.
import { type Diagnosis, stableMs, startedAfterMs } from '../../../apimachinery/balsa/pod-diagnosis.ts';
import type { Container } from '../../../apimachinery/types/core-v1.ts';
import { findFileSystems } from '../../../host/file-systems.ts';
import { unlessAborted, within } from '../../../lib/bounded-wait.ts';
import { findContainerCgroup, findPodCgroup } from '../../container/cgroup-usage.ts';
import { uidOf } from '../../container/labels.ts';
import type { KubeletContext } from '../../context.ts';
import { isExited, isRunning, type RuntimeContainer } from '../../pods/pod-runtime.ts';
import type { PodState } from '../../pods/pod-state.ts';
import { cgroupAt, readCpuTime } from './cgroup-readings.ts';
import { type Counters, type Look, lookAt, newPodCounters } from './look.ts';
import { findSharedMemory, isInMemory, measure, type Place, sharedMemoryPlace, volumePlaces } from './space.ts';

const topic = 'LimitReached';
/** What the kernel shows now says nothing about a run that ended longer ago than this. It spans one step of a pod at rest. */
const freshMs = 90_000;
const runtimeWaitMs = 2000;
/** SIGKILL, and the code that runtimes give a container that they could not start. */
const exitCodesWithoutRoom = [137, 128];

/** The last look at a container. */
interface LastLook {
  readonly runId: string;
  /** Undefined while the run lasted. */
  readonly exitCode: number | undefined;
  readonly cpuTime: string;
  /** The runtime's word for the run's state. */
  readonly reason: string;
  readonly counters: Counters;
  /** The limit that this run has hit, and when the kernel last showed that. */
  readonly hit: Hit | undefined;
}

interface Hit {
  readonly diagnosis: Diagnosis;
  readonly seenAt: number;
  readonly isOfEvent: boolean;
}

/** What the kubelet remembers of a pod's limits. */
export interface LimitsState {
  /** The pod had not started when this kubelet first saw it, so the kernel's counters began at 0. */
  readonly isNew: boolean;
  /** By container name. */
  readonly looks: Map<string, LastLook>;
  /** The IDs of the running containers that have lost a process to the OOM killer since their last look. */
  readonly oomKilled: Set<string>;
  podCgroup?: string | undefined;
  sharedMemory?: { readonly sandboxId: string; readonly path: string | undefined };
}

const millisecondsOf = (nanos: bigint): number => Number(nanos / 1_000_000n);

async function placesOf(
  context: KubeletContext,
  { pod, volumes, limits }: PodState,
  container: Container,
  { sandboxId }: RuntimeContainer,
  isFailing: boolean,
): Promise<Place[]> {
  if (limits.sharedMemory?.sandboxId !== sandboxId)
    limits.sharedMemory = { sandboxId, path: await findSharedMemory(sandboxId) };
  const { path } = limits.sharedMemory;
  const places = [...volumePlaces(pod, container, volumes), ...(path ? [sharedMemoryPlace(path, container)] : [])];
  if (!isFailing) return places.filter(isInMemory);
  if (container.securityContext?.readOnlyRootFilesystem) return places;

  const disks = await within(runtimeWaitMs, findFileSystems(context)());
  const root = { title: "the container's own files", field: 'spec.nodeName', isWritten: true };
  return [...places, { ...root, kind: 'node-disk', path: disks?.images ?? context.paths.root }];
}

/** A container with this propagation may mount a share on an emptyDir. */
const propagatesMounts = ({ pod: { spec } }: PodState): boolean =>
  [...spec.containers, ...(spec.initContainers ?? [])].some(({ volumeMounts }) =>
    volumeMounts?.some(({ mountPropagation }) => mountPropagation === 'Bidirectional'),
  );

/** The limit that counts for a run after a look. `earlier`: the limit that an earlier look at the same run has found. */
function hitAfter({ diagnosis, isOfEvent }: Look, earlier: Hit | undefined, hasEnded: boolean): Hit | undefined {
  const now = Date.now();
  // A look during the run has seen who held the processes or files, which the run's end has freed.
  const lastsMs = hasEnded ? freshMs : earlier?.isOfEvent ? stableMs : 0;
  const standing = earlier && now - earlier.seenAt < lastsMs ? earlier : undefined;
  if (diagnosis === undefined) return standing;
  // The first wording stays, so that figures that change do not cause a write of the status each minute.
  const same = hasEnded ? standing : earlier;
  const isSame = same?.diagnosis.reason === diagnosis.reason && same.diagnosis.field === diagnosis.field;
  return { diagnosis: isSame ? same.diagnosis : diagnosis, seenAt: now, isOfEvent };
}

/** Undefined if there is nothing new to see. */
async function look(
  context: KubeletContext,
  state: PodState,
  container: Container,
  run: RuntimeContainer,
  isFailing: boolean,
): Promise<LastLook | undefined> {
  const { limits } = state;
  const { id, reason } = run.status;
  const exitCode = isExited(run) ? run.status.exitCode : undefined;
  const last = limits.looks.get(container.name);
  const ofThisRun = last?.runId === id ? last : undefined;
  const hasLostProcess = limits.oomKilled.delete(id);

  limits.podCgroup ??= await findPodCgroup(uidOf(state.pod), context.cgroups);
  if (limits.podCgroup === undefined) return undefined;
  const podCgroup = cgroupAt(limits.podCgroup, context.cgroups);
  const cpuTime = await readCpuTime(podCgroup);
  if (!isFailing && ofThisRun?.cpuTime === cpuTime && ofThisRun.hit === undefined) return undefined;
  const own = isRunning(run) ? await findContainerCgroup(limits.podCgroup, id, context.cgroups) : undefined;
  // The container has ended this moment, and the next step will see that.
  if (isRunning(run) && own === undefined) return undefined;

  const before = last?.counters ?? (limits.isNew ? newPodCounters : undefined);
  const places = await placesOf(context, state, container, run, isFailing);
  const lastedMs = millisecondsOf(run.status.finishedAt - run.status.startedAt);
  // containerd gives a container the reason OOMKilled at the first kill of any of its processes, and keeps it from then on.
  const hasEndedByOom =
    exitCode !== undefined && reason === 'OOMKilled' && (exitCode === 137 || ofThisRun?.reason !== reason);
  const found = await lookAt({
    container,
    podCgroup,
    ownCgroup: own === undefined ? undefined : cgroupAt(own, context.cgroups),
    places: await measure(places, propagatesMounts(state)),
    before: ofThisRun?.counters ?? (before && { ...before, ownFiles: 0, ownRefusals: 0 }),
    isOomKilled: hasLostProcess || hasEndedByOom,
    mayLackRoom: exitCode !== undefined && exitCodesWithoutRoom.includes(exitCode),
    repeatsTaskLimit:
      last?.hit?.diagnosis.reason === 'ProcessLimitReached' && last.exitCode === exitCode && lastedMs < freshMs,
  });
  const hit = hitAfter(found, ofThisRun?.hit, exitCode !== undefined);
  return { runId: id, exitCode, cpuTime, reason, counters: found.counters, hit };
}

async function reviewEnded(context: KubeletContext, state: PodState, container: Container, run: RuntimeContainer) {
  const { name } = container;
  const { id, exitCode, reason, finishedAt } = run.status;
  const { limits, diagnoses } = state;
  const last = limits.looks.get(name);
  const endedAt = millisecondsOf(finishedAt);
  if (last?.runId === id && last.exitCode !== undefined) return;
  if (diagnoses.secondOf(topic, name) === Math.floor(endedAt / 1000) && last === undefined) return;

  const hasFailed = exitCode !== 0 || reason === 'OOMKilled';
  const isFresh = Date.now() - endedAt < freshMs;
  const seen = hasFailed && isFresh ? await look(context, state, container, run, true) : undefined;
  if (seen !== undefined) limits.looks.set(name, seen);
  diagnoses.set(context.events, state.pod, topic, seen?.hit?.diagnosis, name, endedAt);
}

async function reviewRunning(context: KubeletContext, state: PodState, container: Container, run: RuntimeContainer) {
  const { name } = container;
  const { limits, diagnoses } = state;
  const startedAt = millisecondsOf(run.status.startedAt);
  const ageMs = Date.now() - startedAt;
  const isFailing = limits.oomKilled.has(run.status.id) || context.probes.lastingFailure(run.status.id) !== undefined;
  if (!isFailing && ageMs < startedAfterMs) return;

  const seen = await look(context, state, container, run, isFailing);
  if (seen !== undefined) limits.looks.set(name, seen);
  const second = diagnoses.secondOf(topic, name);
  const since = second !== undefined && second * 1000 > startedAt ? second * 1000 : undefined;
  if (seen?.hit !== undefined)
    diagnoses.set(
      context.events,
      state.pod,
      topic,
      seen.hit.diagnosis,
      name,
      since ?? Math.max(Date.now(), startedAt + 1000),
    );
  // The condition of the run before stands until this run is no part of a crash loop.
  else if (since !== undefined || ageMs > stableMs) diagnoses.clear(topic, name);
}

/** Brings a container's condition LimitReached up to date with its newest run. */
export async function reviewLimits(
  context: KubeletContext,
  state: PodState,
  container: Container,
  run: RuntimeContainer,
): Promise<void> {
  if (context.simulation !== undefined || !(isExited(run) || isRunning(run))) return;
  try {
    const review = isExited(run) ? reviewEnded : reviewRunning;
    await unlessAborted(review(context, state, container, run), state.ending.signal);
  } catch (err) {
    if (!state.ending.signal.aborted)
      context.logger.warn(
        { err, uid: uidOf(state.pod), container: container.name },
        "cannot read a container's limits",
      );
  }
}

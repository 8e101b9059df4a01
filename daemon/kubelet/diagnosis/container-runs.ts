// When the kubelet looks into a container's failure, and when a diagnosis ends.
import { type Diagnosis, stableMs, startedAfterMs } from '../../apimachinery/balsa/pod-diagnosis.ts';
import type { Container } from '../../apimachinery/types/core-v1.ts';
import { unlessAborted, withTimeout } from '../../lib/bounded-wait.ts';
import { KeyedSemaphore } from '../../lib/semaphore.ts';
import { containerHash, uidOf } from '../container/labels.ts';
import type { KubeletContext } from '../context.ts';
import { isExited, isRunning, newestContainer, type RuntimeContainer } from '../pods/pod-runtime.ts';
import type { PodState } from '../pods/pod-state.ts';
import type { ContainerConfig } from '../runtime/runtime.ts';
import { OpenFiles } from './container-files.ts';
import { diagnoseStart, type FailedStart } from './failed-start.ts';
import { reviewLimits } from './limits/review.ts';

/** The pod's next step waits for an inspection: this long for its turn, and as long again for the runtime and the files. */
const inspectionTimeoutMs = 20_000;
const inspections = new KeyedSemaphore(2);

/** The container that the runtime was asked to start. `id` is absent if it has not created the container. */
export interface Launch {
  readonly config: ContainerConfig;
  readonly id?: string;
}

/** The last inspection of a container, which stands for each further failure of the same kind. */
export interface Inspected extends Pick<FailedStart, 'imageConfig' | 'layers' | 'exitCode'> {
  /** The container's spec and its image. */
  readonly subject: string;
  readonly diagnosis: Diagnosis | undefined;
  readonly readVolume: boolean;
}

async function inspect(
  context: KubeletContext,
  state: PodState,
  container: Container,
  { config, id }: Launch,
  exitCode: number | undefined,
): Promise<Diagnosis | undefined> {
  if (context.simulation !== undefined) return undefined;
  const { pod } = state;
  const image = config.image?.image ?? '';
  const subject = JSON.stringify([containerHash(container), image, config.command, config.args, container.resources]);
  const last = state.inspected.get(container.name);
  const known = last?.subject === subject ? last : undefined;
  if (
    known !== undefined &&
    known.exitCode === exitCode &&
    !known.readVolume &&
    known.diagnosis?.reason !== 'SeccompProfileNotFound'
  )
    return known.diagnosis;
  const limited = (): AbortSignal => withTimeout(state.ending.signal, inspectionTimeoutMs);
  const warn = (err: unknown): undefined => {
    if (!state.ending.signal.aborted)
      context.logger.warn({ err, uid: uidOf(pod), container: container.name }, 'cannot inspect a failed container');
  };
  const look = async (signal: AbortSignal): Promise<Diagnosis | undefined> => {
    const open = new OpenFiles(signal);
    const imageConfig = known?.imageConfig ?? (await context.runtime.imageConfig(image));
    signal.throwIfAborted();
    const layers = known?.layers ?? (await context.imageDirectories(image, id, signal).catch(warn));
    signal.throwIfAborted();
    const volumePath = (name: string): string | undefined => state.volumes?.get(name)?.path;
    const start = { pod, container, config, exitCode, imageConfig, layers: layers ?? [], volumePath };
    const found = await diagnoseStart(start, open).finally(() => open.close());
    signal.throwIfAborted();
    if (layers !== undefined) state.inspected.set(container.name, { subject, exitCode, imageConfig, layers, ...found });
    return found.diagnosis;
  };
  return inspections
    .run('', limited(), () => {
      const signal = limited();
      return unlessAborted(look(signal), signal);
    })
    .catch(warn);
}

/** The runtime has started a container. A diagnosis of a run that ended at once stands until this run has outlived it. */
export function noteStart(state: PodState, { name }: Container, launch: Launch): void {
  state.launches.set(name, launch);
  if (state.inspected.get(name)?.exitCode === undefined) state.diagnoses.clear('StartFailed', name);
}

/** A container has not started. `launch`: the runtime has refused it. */
export async function noteFailedStart(
  context: KubeletContext,
  state: PodState,
  container: Container,
  { diagnosis, launch }: { readonly diagnosis: Diagnosis | undefined; readonly launch: Launch | undefined },
): Promise<void> {
  if (launch === undefined) state.inspected.delete(container.name);
  const found = launch === undefined ? diagnosis : await inspect(context, state, container, launch, undefined);
  state.diagnoses.set(context.events, state.pod, 'StartFailed', found, container.name);
}

/** The kubelet is about to kill a container. `probe`: the one that has failed, if that is why. */
export function noteKill(
  { events, probes, simulation }: KubeletContext,
  state: PodState,
  { name, status }: RuntimeContainer,
  probe: 'liveness' | 'startup' | undefined,
): void {
  state.launches.delete(name);
  state.diagnoses.clear('StartFailed', name);
  if (probe !== undefined && simulation === undefined)
    state.diagnoses.set(events, state.pod, 'KilledByProbe', probes.lastFailure(probe, status.id), name);
}

const millisecondsOf = (nanos: bigint): number => Number(nanos / 1_000_000n);

const durationOf = (run: RuntimeContainer): number =>
  (isExited(run) ? millisecondsOf(run.status.finishedAt) : Date.now()) - millisecondsOf(run.status.startedAt);

async function reviewStart(context: KubeletContext, state: PodState, container: Container, run: RuntimeContainer) {
  const { name } = container;
  const launch = state.launches.get(name);
  const hasEnded = isExited(run) && launch?.id === run.status.id;
  const hasStarted = durationOf(run) >= startedAfterMs || (hasEnded && run.status.exitCode === 0);
  if (!hasEnded && !(isRunning(run) && hasStarted)) return;
  state.launches.delete(name);
  if (hasStarted) state.inspected.delete(name);
  const found = hasStarted ? undefined : await inspect(context, state, container, launch!, run.status.exitCode);
  state.diagnoses.set(context.events, state.pod, 'StartFailed', found, name);
}

function reviewKill({ diagnoses, runtime }: PodState, name: string): void {
  const killedAt = diagnoses.secondOf('KilledByProbe', name);
  if (killedAt === undefined) return;
  const later = runtime.containers.filter(
    (run) => run.name === name && millisecondsOf(run.status.startedAt) >= (killedAt + 1) * 1000,
  );
  if (later.some((run) => isExited(run) || (isRunning(run) && durationOf(run) > stableMs)))
    diagnoses.clear('KilledByProbe', name);
}

/** Brings the diagnoses of a pod's containers up to date with their runs. It looks into no image unless a run has ended at once. */
export async function reviewRuns(context: KubeletContext, state: PodState): Promise<void> {
  const { containers, initContainers = [], ephemeralContainers = [] } = state.pod.spec;
  for (const container of [...initContainers, ...containers, ...(ephemeralContainers as Container[])]) {
    const run = newestContainer(state.runtime, container.name);
    if (run === undefined) continue;
    await reviewLimits(context, state, container, run);
    await reviewStart(context, state, container, run);
    reviewKill(state, container.name);
    const failing = context.simulation === undefined ? context.probes.lastingFailure(run.status.id) : undefined;
    state.diagnoses.set(context.events, state.pod, 'ProbeFailed', failing, container.name);
  }
}

/** Whether a container runs whose last start is still reported as failed. */
export const hasUnprovenStart = ({ launches, diagnoses }: PodState): boolean =>
  [...launches.keys()].some((name) => diagnoses.secondOf('StartFailed', name) !== undefined);

// Notices a container that becomes ready, fails, and does so again every few minutes.
//
// A pod's status cannot show that: it has only the last run, and its restart count includes every reboot of the node.
// A run that never became ready is not counted, because the pod's readiness reports it for as long as it matters.
import { diagnosisOf } from '../../apimachinery/balsa/pod-diagnosis.ts';
import {
  type CrashReason,
  crashCount,
  crashWindowMs,
  keepsCrashingType,
} from '../../apimachinery/balsa/pod-health-conditions.ts';
import { findCondition, isPodTerminal } from '../../apimachinery/conditions.ts';
import { isSidecar } from '../../apimachinery/host-ports.ts';
import { statusesOf } from '../../apimachinery/pod-containers.ts';
import { formatTime, timeOf } from '../../apimachinery/time.ts';
import type { ContainerStateTerminated, ContainerStatus, Pod, PodCondition } from '../../apimachinery/types/core-v1.ts';

/** Without a readiness probe, a container that fails at its start is ready for a moment. */
const minRunMs = 10_000;
/** After a reboot, applications fail until their databases are back. */
const afterRebootMs = 5 * 60_000;
/** The condition ends after this many of the longest recent runs without a crash, so that it does not end between two. */
const quietRuns = 3;
const minQuietMs = 10 * 60_000;

interface Crash {
  readonly at: number;
  readonly runMs: number;
}

interface History {
  /** The last run that was seen ready, until it has been judged. */
  readyRun?: string | undefined;
  /** The newest last, and at most `crashCount`. */
  crashes: readonly Crash[];
  condition?: PodCondition | undefined;
}

/** The sandbox that the pod's containers run in. */
export interface CurrentSandbox {
  readonly createdAt: number;
  /** The pod had another before, as after a reboot. */
  readonly isReplacement: boolean;
}

const crashOf = ({ startedAt, finishedAt }: ContainerStateTerminated): Crash => ({
  at: timeOf(finishedAt),
  runMs: timeOf(finishedAt) - timeOf(startedAt),
});

/** Undefined for a run that has ended with success by itself, as a program does that sleeps and lets itself be restarted. */
function reasonOf(pod: Pod, container: string, run: ContainerStateTerminated): CrashReason | undefined {
  if (run.reason === 'OOMKilled') return 'OOMKilled';
  if (timeOf(diagnosisOf(pod, 'KilledByProbe', container)?.time) > timeOf(run.startedAt)) return 'KilledByProbe';
  return run.exitCode === 0 ? undefined : 'Error';
}

function quietMsAfter(crashes: readonly Crash[]): number {
  const longestRunMs = Math.max(...crashes.map(({ runMs }) => runMs));
  return Math.min(Math.max(quietRuns * longestRunMs, minQuietMs), crashWindowMs);
}

/** An earlier kubelet's condition goes on from the last run that the status has. */
function inherited(pod: Pod, { name, lastState }: ContainerStatus): History {
  const condition = findCondition(pod.status?.conditions, keepsCrashingType(name));
  return condition && lastState?.terminated ? { condition, crashes: [crashOf(lastState.terminated)] } : { crashes: [] };
}

/** The recent crashes of one pod's containers. */
export class RecurringCrashes {
  readonly #histories: Map<string, History>;

  constructor(pod: Pod) {
    this.#histories = new Map(statusesOf(pod).map((status) => [status.name, inherited(pod, status)]));
  }

  /** Takes the pod with its newest status, and returns its conditions `KeepsCrashing`. */
  update(pod: Pod, sandbox: CurrentSandbox | undefined, now: number): PodCondition[] {
    if (isPodTerminal(pod)) return [];
    const lasting = [...pod.spec.containers, ...(pod.spec.initContainers ?? []).filter(isSidecar)];
    return statusesOf(pod).flatMap((status) => {
      if (!lasting.some(({ name }) => name === status.name)) return [];
      const history = this.#histories.getOrInsertComputed(status.name, () => ({ crashes: [] }));
      countCrash(history, pod, status, sandbox);
      if (status.ready) history.readyRun = status.containerID;

      const last = history.crashes.at(-1);
      if (history.condition && last && now > last.at + quietMsAfter(history.crashes)) {
        history.condition = undefined;
        history.crashes = [];
      }
      return history.condition ?? [];
    });
  }
}

/** A run is judged when its successor exists. By then it is known whether the sandbox has ended with it. */
function countCrash(history: History, pod: Pod, status: ContainerStatus, sandbox: CurrentSandbox | undefined): void {
  const { name, containerID, lastState } = status;
  const run = lastState?.terminated;
  if (run?.containerID === undefined || run.containerID !== history.readyRun || run.containerID === containerID) return;
  history.readyRun = undefined;

  const crash = crashOf(run);
  const reason = reasonOf(pod, name, run);
  const isOfReboot = sandbox === undefined || (sandbox.isReplacement && crash.at < sandbox.createdAt + afterRebootMs);
  if (reason === undefined || isOfReboot || crash.runMs < minRunMs) return;

  history.crashes = [...history.crashes.filter(({ at }) => crash.at - at <= crashWindowMs), crash].slice(-crashCount);
  if (history.condition === undefined && history.crashes.length < crashCount) return;
  history.condition = {
    type: keepsCrashingType(name),
    status: 'True',
    reason,
    message: `container ${name} was ready and then failed at least ${crashCount} times within an hour`,
    lastTransitionTime: history.condition?.lastTransitionTime ?? formatTime(new Date(crash.at)),
  };
}

import { setTimeout as delay } from 'node:timers/promises';
import type { Diagnosis } from '../../apimachinery/balsa/pod-diagnosis.ts';
import type { Container, Pod, Probe } from '../../apimachinery/types/core-v1.ts';
import { endsWithin, within } from '../../lib/bounded-wait.ts';
import { errorMessage } from '../../lib/errors.ts';
import type { Logger } from '../../lib/logger.ts';
import { guarded } from '../../lib/uncaught-errors.ts';
import type { PodFreezes } from '../../volumes/entries/node/index.ts';
import { expandAll } from '../container/expansion.ts';
import { diagnoseProbe, inspectProbeCommand } from '../diagnosis/probes.ts';
import type { KubeletEvents } from '../events.ts';
import { maxTimerMs } from '../pods/grace-period.ts';
import type { ContainerRuntime } from '../runtime/runtime.ts';
import {
  type Finding,
  failureOf,
  hostOf,
  type ProbeFailure,
  probeExec,
  probeGrpc,
  probeHttp,
  probeTcp,
  resolvePort,
} from './handlers.ts';
import type { ProbeKind, ProbeOutcome } from './results.ts';

const maxAttempts = 3;
/** A failure is reported once it has come this often in a row, or has reached the probe's threshold. */
const lastingFailures = 3;
/** With these, a runtime or a shell says that it could not run a command. */
const notRunCodes = [126, 127, 128, 255];
/** Probes are due at multiples of this, so that one wake-up of the process serves many. */
const gridMs = 250;
/** A probe of the network with a long period shares the wake-up of the polls. That many commands at once could time out. */
const gridMsOf = ({ exec, periodSeconds = 10 }: Probe): number =>
  exec === undefined && periodSeconds >= 5 ? 1000 : gridMs;
/** A network probe that outlasts its timeout by this much was held up by this process. */
const stallMs = 500;
/** How long a verdict waits for its diagnosis. After a kill, the container cannot be looked at. */
const diagnosisWaitMs: Readonly<Record<ProbeKind, number>> = { readiness: 100, liveness: 2000, startup: 2000 };

export interface ProbeTarget {
  readonly pod: Pod;
  readonly container: Container;
  readonly containerId: string;
  readonly startedAtMs: number;
  readonly podIp: string;
}

export interface ProbeWorkerOptions {
  readonly kind: ProbeKind;
  readonly probe: Probe;
  readonly target: ProbeTarget;
  readonly runtime: ContainerRuntime;
  readonly events: KubeletEvents;
  readonly freezes: PodFreezes;
  /** The result that the kubelet had for this container before it restarted. */
  readonly before?: ProbeOutcome | undefined;
  /** Liveness and readiness wait until the startup probe has succeeded. */
  readonly started: () => boolean;
  readonly logger: Logger;
  readonly onChange: () => void;
}

async function probeOnce(options: ProbeWorkerOptions): Promise<Finding> {
  const { probe, target, runtime } = options;
  const { container, podIp } = target;
  const seconds = probe.timeoutSeconds ?? 1;
  if (probe.exec !== undefined) {
    const environment = new Map((container.env ?? []).map(({ name, value }) => [name, value]));
    const command = expandAll(probe.exec.command ?? [], (name) => environment.get(name));
    return probeExec(runtime, target.containerId, command, seconds);
  }
  if (probe.httpGet !== undefined) return probeHttp(probe.httpGet, container, podIp, seconds * 1000);
  if (probe.tcpSocket !== undefined) {
    const { host, port } = probe.tcpSocket;
    return probeTcp(hostOf(host, podIp), resolvePort(port, container), seconds * 1000);
  }
  if (probe.grpc !== undefined) return probeGrpc(probe.grpc, hostOf('', podIp), seconds * 1000);
  throw new Error(`missing probe handler for ${target.pod.metadata?.name}:${container.name}`);
}

/** While this process stands still, a healthy server may give up on a connection without a request. Such a failure does not count. */
async function probeAgainAfterStall(options: ProbeWorkerOptions): Promise<Finding> {
  const { exec, timeoutSeconds = 1 } = options.probe;
  const began = performance.now();
  const finding = await probeOnce(options);
  const wasStalled = exec === undefined && performance.now() - began > timeoutSeconds * 1000 + stallMs;
  return finding.outcome === 'failure' && wasStalled ? probeOnce(options) : finding;
}

const initial: Readonly<Record<ProbeKind, ProbeOutcome>> = {
  liveness: 'success',
  readiness: 'failure',
  startup: 'unknown',
};
const title = (kind: ProbeKind): string => `${kind[0]?.toUpperCase()}${kind.slice(1)}`;

/** Probes one container of one kind, until it is stopped or the probe has brought the container to its end. */
export class ProbeWorker {
  readonly #options: ProbeWorkerOptions;
  /** How often each came out. */
  readonly counts: Record<ProbeOutcome, number> = { success: 0, failure: 0, unknown: 0 };
  #outcome: ProbeOutcome;
  #last: ProbeOutcome | undefined;
  #run = 0;
  #failures = 0;
  #diagnosis: Diagnosis | undefined;
  #isDiagnosing = false;
  /** The one look at the probe's command. */
  #command: Promise<Diagnosis | undefined> | undefined;
  #firstProbeAt: number | undefined;
  #timer: NodeJS.Timeout | undefined;
  #stopped = false;

  constructor(options: ProbeWorkerOptions) {
    this.#options = options;
    this.#outcome = options.before ?? initial[options.kind];
    const { probe, target } = options;
    if (options.kind === 'startup' && this.#outcome === 'success') return;
    const delay = (probe.initialDelaySeconds ?? 0) * 1000;
    // Never longer, though the clock were set back since the container started.
    this.#schedule(Math.min(delay, Math.max(0, target.startedAtMs + delay - Date.now())));
  }

  get kind(): ProbeKind {
    return this.#options.kind;
  }

  get target(): ProbeTarget {
    return this.#options.target;
  }

  get outcome(): ProbeOutcome {
    return this.#outcome;
  }

  /** Why the probe fails, if it has for a while. */
  get diagnosis(): Diagnosis | undefined {
    return this.#diagnosis;
  }

  /** Takes over a success from before the kubelet's restart, unless a probe has failed since. Returns whether that is news. */
  resume(): boolean {
    if (this.#outcome === 'success' || this.counts.failure > 0) return false;
    this.#outcome = 'success';
    if (this.kind === 'startup') this.stop();
    this.#options.onChange();
    return true;
  }

  stop(): void {
    this.#stopped = true;
    clearTimeout(this.#timer);
  }

  #schedule(ms: number): void {
    if (this.#stopped) return;
    this.#timer = setTimeout(
      guarded(this.#options.logger, () => this.#tick()),
      Math.min(ms, maxTimerMs),
    );
    this.#timer.unref();
  }

  async #tick(): Promise<void> {
    const { kind, probe, started } = this.#options;
    const period = (probe.periodSeconds ?? 10) * 1000;
    if (kind !== 'startup' && !started()) {
      // Soon enough after the startup probe's success, whatever this probe's own period is.
      this.#schedule(Math.min(period, 1000));
      return;
    }
    const began = performance.now();
    const finding = await this.#attempt();
    if (!this.#stopped) await this.#diagnose(finding);
    if (this.#stopped) return;
    if (this.#note(finding)) return;
    const stepMs = gridMsOf(probe);
    const dueAt = period < 1000 ? began + period : Math.round((began + period) / stepMs) * stepMs;
    if (this.#isStarting() && (await this.#succeedsBefore(dueAt, began)) && this.#note({ outcome: 'success' })) return;
    this.#schedule(Math.max(0, Math.ceil(dueAt - performance.now())));
  }

  /** Whether one success would make the container Ready, or started, for the first time. */
  #isStarting(): boolean {
    const { kind, probe, before } = this.#options;
    return (
      kind !== 'liveness' && before === undefined && this.counts.success === 0 && (probe.successThreshold ?? 1) === 1
    );
  }

  /**
   * The first probe comes right after the start, when hardly any program listens yet. A whole period until the next
   * one would be downtime for an only replica. So further probes fill the period, with pauses that grow with the
   * container's age. Only a success counts: their failures make no event, and do not use up a startup probe's threshold.
   */
  async #succeedsBefore(dueAt: number, lastBegan: number): Promise<boolean> {
    const { target, freezes } = this.#options;
    this.#firstProbeAt ??= lastBegan;
    for (let began = lastBegan; ;) {
      const now = performance.now();
      const pauseMs = Math.max(gridMs, (now - this.#firstProbeAt) / 4, 2 * (now - began));
      if (now + pauseMs > dueAt - gridMs) return false;
      await delay(pauseMs, undefined, { ref: false });
      if (this.#stopped) return false;

      began = performance.now();
      // The regular probe reports a lasting error.
      const probe = freezes
        .undisturbed(target.pod.metadata?.uid ?? '', () => probeOnce(this.#options))
        .catch(() => undefined);
      // A probe that hangs does not delay the regular one.
      const finding = await within(dueAt - began, probe, { ref: false });
      if (finding?.outcome !== 'success' || this.#stopped) continue;
      this.counts.success++;
      await this.#diagnose(finding);
      return true;
    }
  }

  async #attempt(): Promise<Finding> {
    const { kind, target, events, freezes } = this.#options;
    const probe = (): Promise<Finding> => probeAgainAfterStall(this.#options);
    let finding: Finding = { outcome: 'unknown', output: '' };
    for (let attempt = 0; attempt < maxAttempts; attempt++) {
      finding = await freezes
        .undisturbed(target.pod.metadata?.uid ?? '', probe)
        .catch(
          (error: unknown): Finding => ({ outcome: 'unknown', output: errorMessage(error), failure: failureOf(error) }),
        );
      if (finding.outcome !== 'unknown' || this.#stopped) break;
    }
    if (this.#stopped) return finding;
    this.counts[finding.outcome]++;
    if (finding.warning !== undefined)
      events.container(
        target.pod,
        target.container,
        'Warning',
        'ProbeWarning',
        `${title(kind)} probe warning: ${finding.warning}`,
      );
    if (finding.outcome === 'success') return finding;
    const message =
      finding.outcome === 'failure'
        ? `${title(kind)} probe failed: ${finding.output}`
        : `${title(kind)} probe errored and resulted in unknown state: ${finding.output}`;
    events.container(target.pod, target.container, 'Warning', 'Unhealthy', message);
    return finding;
  }

  /** Waits only a moment, and runs one diagnosis at a time: the runtime may be slow to answer. */
  async #diagnose({ failure }: Finding): Promise<void> {
    const { kind, probe } = this.#options;
    this.#failures = failure === undefined ? 0 : this.#failures + 1;
    if (failure === undefined) return this.#setDiagnosis(undefined);
    if (this.#isDiagnosing || !this.#hasLasted(probe)) return;
    this.#isDiagnosing = true;
    const diagnosing = this.#causeOf(failure).then((found) => {
      this.#isDiagnosing = false;
      if (found !== undefined && !this.#stopped && this.#hasLasted(probe)) this.#setDiagnosis(found);
    });
    await endsWithin(diagnosisWaitMs[kind], diagnosing);
  }

  #hasLasted({ failureThreshold = 3 }: Probe): boolean {
    return this.#failures >= Math.min(lastingFailures, failureThreshold);
  }

  async #causeOf(failure: ProbeFailure): Promise<Diagnosis | undefined> {
    const { logger } = this.#options;
    const failed = (err: unknown): undefined => logger.debug({ err }, 'cannot diagnose a probe') as undefined;
    const wasNotRun = failure.kind === 'not-run' || (failure.kind === 'exit' && notRunCodes.includes(failure.code));
    if (wasNotRun) this.#command ??= inspectProbeCommand(this.#options).catch(failed);
    const ofCommand = wasNotRun ? await this.#command : undefined;
    return ofCommand ?? diagnoseProbe(this.#options, failure).catch(failed);
  }

  #setDiagnosis(diagnosis: Diagnosis | undefined): void {
    const isChanged = diagnosis?.finding !== this.#diagnosis?.finding;
    this.#diagnosis = diagnosis;
    if (isChanged) this.#options.onChange();
  }

  /** Counts a result towards its threshold. True when there is nothing left for this probe to do. */
  #note({ outcome }: Pick<Finding, 'outcome'>): boolean {
    const { kind, probe, onChange } = this.#options;
    // No answer at all says nothing about the container.
    if (outcome === 'unknown') return false;
    this.#run = outcome === this.#last ? this.#run + 1 : 1;
    this.#last = outcome;
    const threshold = outcome === 'success' ? (probe.successThreshold ?? 1) : (probe.failureThreshold ?? 3);
    if (this.#run < threshold) return false;
    const changed = this.#outcome !== outcome;
    this.#outcome = outcome;
    if (changed) onChange();
    // A failure ends the container; a startup probe is needed no more once it has succeeded.
    return (kind !== 'readiness' && outcome === 'failure') || kind === 'startup';
  }
}

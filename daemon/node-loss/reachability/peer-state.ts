// What this node's probes have shown of one other node. There is no I/O and no clock here:
// probe-schedule.ts says when to probe, and judge.ts sends the probes.
//
// A probe is a TCP handshake, usually with a closed port. The far kernel answers it, whatever the
// balsad there does. Probes take the route of the pods' traffic. The node's own address is probed
// too when that route is silent, or if there is no such route.
//
// Two conclusions are drawn. `verdict` steers this node's own traffic, and `testimony` is what this
// node tells the leader as a witness. A suspicion is cheap to undo, so a short silence is enough. A
// node that is `lost` may have its connections reset, so that verdict needs proof that the fault is
// not this node's own: meanwhile another node or the gateway has answered, or the leader agrees.

import { isAnswer, type ProbeOutcome, type TcpProbe } from '../../transport/tcp-probe.ts';
import type { PathState, Unreachable } from '../rules/reachability.ts';

/** One way to a node. An answer to any of its probes shows that it works. */
export interface PathTargets {
  readonly usual: TcpProbe;
  /** Tried in turn while the usual probe is unanswered, because a firewall may drop only that. */
  readonly fallbacks: () => readonly TcpProbe[];
}

export interface PeerTargets {
  readonly machine: PathTargets;
  /** By IP family. Empty if the node is not on Balsa's pod network. */
  readonly podPaths: ReadonlyMap<string, PathTargets>;
  /** The ports of a few of the node's ready endpoints. */
  readonly endpoints: () => readonly TcpProbe[];
  /** The leader's verdict on the machine. */
  readonly declared: { readonly isSuspectedDown: boolean; readonly isAgreedDown: boolean };
}

export interface PlannedProbe {
  readonly probe: TcpProbe;
  readonly onOutcome: (outcome: ProbeOutcome) => void;
}

/** These count from the first unanswered probe. The machine is probed only from the second on. */
const suspectedAfterMs = 1200;
const machineSilentAfterMs = 750;
const mayHaveRebootedAfterMs = 5000;
const lostAfterMs = 9000;
/** The most that one wait counts for, so that a stall of this process is no evidence against a peer. */
const maxWaitMs = 400;
/** How long a node that is back may be avoided because its endpoints do not answer. A NetworkPolicy may drop those probes. */
const maxReturnMs = 30_000;
/** A node that stays in use for longer than Kubernetes' own timers, without any answer, is behind a firewall. */
const firewalledAfterMs = 60_000;

/** The time since a node was last probed, and whether this host was connected meanwhile. */
interface Wait {
  readonly ms: number;
  readonly isConnected: boolean;
}

interface Reboot {
  readonly machineDownAt: number;
  podsDownAt: number;
  /** False if the pod network was silent before the machine, as behind a firewall. Its silence then shows no reboot. */
  readonly tookPodNetworkAlong: boolean;
  readonly endpoints: ProbeOutcome[];
}

class ProbedPath {
  hasEverAnswered = false;
  isWaiting = false;
  silentMs = 0;
  /** The part of the silence during which this host was connected. */
  provenSilentMs = 0;
  #turn = 0;
  #answeringFallback: TcpProbe | undefined;

  plan({ usual, fallbacks }: PathTargets, wait: Wait): PlannedProbe[] {
    let fallback = this.#answeringFallback;
    if (this.isWaiting) {
      const countedMs = Math.min(wait.ms, maxWaitMs);
      this.silentMs += countedMs;
      if (wait.isConnected) this.provenSilentMs += countedMs;
      const all = fallbacks();
      fallback = all[this.#turn++ % all.length];
    }
    this.isWaiting = true;

    // A lost packet on the one fallback that answers must not wait for that fallback's next turn.
    const probes = new Set([usual, this.#answeringFallback ?? usual, fallback ?? usual]);
    return [...probes].map((probe) => ({ probe, onOutcome: (outcome) => this.#note(outcome, probe, probe === usual) }));
  }

  endSilence(): void {
    this.isWaiting = false;
    this.silentMs = 0;
    this.provenSilentMs = 0;
    this.#turn = 0;
  }

  stateAfter(silentMs: number): PathState {
    if (this.silentMs >= silentMs) return 'silent';
    return this.hasEverAnswered ? 'answers' : 'unknown';
  }

  #note(outcome: ProbeOutcome, probe: TcpProbe, isUsual: boolean): void {
    if (outcome === 'unsent' && isUsual && this.hasEverAnswered) this.isWaiting = false;
    if (!isAnswer(outcome)) return;

    if (isUsual) this.#answeringFallback = undefined;
    else if (this.isWaiting) this.#answeringFallback = probe;
    this.hasEverAnswered = true;
    this.endSilence();
  }
}

export class PeerState {
  probedAt = Number.NEGATIVE_INFINITY;
  readonly #machine = new ProbedPath();
  #podPaths = new Map<string, ProbedPath>();
  #firstProbedAt: number | undefined;
  #declared: PeerTargets['declared'] = { isSuspectedDown: false, isAgreedDown: false };
  /** Set while the node may have rebooted: its kernel answers long before the pods that the API still lists. */
  #reboot: Reboot | undefined;

  /** Whether a probe is unanswered, and the node is not yet lost. */
  get isInDoubt(): boolean {
    return [this.#machine, ...this.#podPaths.values()].some(
      ({ isWaiting, silentMs }) => isWaiting && silentMs < lostAfterMs,
    );
  }

  get isAnswering(): boolean {
    return this.hasEverAnswered && this.#silentMs === 0;
  }

  get mayBecomeLost(): boolean {
    return this.hasEverAnswered && this.#machine.silentMs > 0 && !this.#isLost;
  }

  get hasEverAnswered(): boolean {
    return this.#machine.hasEverAnswered || this.#paths.some((path) => path.hasEverAnswered);
  }

  /** The node did not answer while it was alive either, as behind NAT. Its silence then proves nothing. */
  get #isHidden(): boolean {
    return !this.hasEverAnswered && this.probedAt - (this.#firstProbedAt ?? Infinity) >= firewalledAfterMs;
  }

  get machineState(): PathState {
    if (this.#silentMs >= suspectedAfterMs && this.#machine.silentMs >= machineSilentAfterMs) return 'silent';
    return this.hasEverAnswered ? 'answers' : 'unknown';
  }

  podPathState(family: string): PathState {
    return this.#podPaths.get(family)?.stateAfter(suspectedAfterMs) ?? 'unknown';
  }

  /**
   * A machine that answers is alive, even if its pod network does not answer: a firewall may drop only those probes.
   * The exception is a machine that has just rebooted, and has no pod network yet. Once the leader has declared a
   * machine unreachable, it takes signs of its pods to speak for it, because it may have come back without them.
   */
  get testimony(): PathState {
    if (this.#isHidden) return 'unknown';
    const isBackWithoutPods =
      this.#isBooting && this.#reboot?.tookPodNetworkAlong && this.#silentMs >= suspectedAfterMs;
    if (isBackWithoutPods || this.machineState === 'silent') return 'silent';
    return this.#declared.isSuspectedDown && this.verdict !== undefined ? 'unknown' : this.machineState;
  }

  /**
   * Undefined: traffic may go to the node.
   *
   * 1. A node that may have rebooted stays suspected until a sample of its endpoints accepts
   *    connections, or for `maxReturnMs`.
   * 2. Otherwise judge by the paths that have answered before, or by all paths once the leader
   *    agrees that the node is down. One silent path makes the node suspected, and `#isLost` says
   *    when it is lost.
   * 3. A node that has never answered is suspected at most. Without Balsa's pod network even that
   *    ends after `firewalledAfterMs`, because a firewall is then the likelier cause.
   */
  get verdict(): Unreachable | undefined {
    const isMachineSilent = this.machineState === 'silent';
    const part = isMachineSilent ? 'machine' : 'pod-network';
    if (this.#reboot !== undefined && !isMachineSilent) {
      if (this.#isBooting || this.#silentMs < suspectedAfterMs) return { silence: 'suspected', part: 'machine' };
    }

    const provenPaths = this.#paths.filter((path) => path.hasEverAnswered || this.#declared.isAgreedDown);
    if (provenPaths.length > 0) {
      if (this.#isLost) return { silence: 'lost', part };
      const isAnySilent = provenPaths.some(({ silentMs }) => silentMs >= suspectedAfterMs);
      return isAnySilent ? { silence: 'suspected', part } : undefined;
    }

    const isFirewalled = this.#podPaths.size === 0 && this.#isHidden;
    return this.#silentMs < suspectedAfterMs || isFirewalled ? undefined : { silence: 'suspected', part };
  }

  /** Counts the wait since the last call against the paths that have not answered, and returns the next probes. */
  plan(targets: PeerTargets, now: number, isConnected: boolean): PlannedProbe[] {
    const wait = { ms: now - this.probedAt, isConnected };
    // This node has not seen the outage, and has no pod network by which to tell whether it was a reboot.
    if (this.#firstProbedAt === undefined && targets.declared.isSuspectedDown && targets.podPaths.size === 0)
      this.#reboot = { machineDownAt: now, podsDownAt: now, tookPodNetworkAlong: false, endpoints: [] };
    this.probedAt = now;
    this.#firstProbedAt ??= now;
    this.#declared = targets.declared;

    const planned: PlannedProbe[] = [];
    const known = this.#podPaths;
    this.#podPaths = new Map();
    for (const [family, pathTargets] of targets.podPaths) {
      const path = known.get(family) ?? new ProbedPath();
      this.#podPaths.set(family, path);
      planned.push(...path.plan(pathTargets, wait));
    }

    if (this.#podPaths.size === 0 || this.#silentMs > 0) planned.push(...this.#machine.plan(targets.machine, wait));
    else this.#machine.endSilence();
    return [...planned, ...this.#planReturn(targets, now)];
  }

  #planReturn(targets: PeerTargets, now: number): PlannedProbe[] {
    if (this.#machine.silentMs >= mayHaveRebootedAfterMs) {
      const tookPodNetworkAlong = this.#silentMs - this.#machine.silentMs < suspectedAfterMs;
      this.#reboot = { machineDownAt: now, podsDownAt: now, tookPodNetworkAlong, endpoints: [] };
    }
    const reboot = this.#reboot;
    if (reboot === undefined) return [];
    // Without Balsa's pod network, only the endpoints can show that a machine under a verdict has its pods.
    const awaitsEndpoints = this.#podPaths.size === 0 && this.#declared.isSuspectedDown;
    if (this.#silentMs >= suspectedAfterMs || awaitsEndpoints) reboot.podsDownAt = now;
    if (this.#silentMs > 0) return [];

    const endpoints = targets.endpoints();
    const outcomes = reboot.endpoints.splice(0);
    const isServing = outcomes.filter((outcome) => outcome === 'accepted').length >= endpoints.length;
    if (isServing || now - reboot.podsDownAt >= maxReturnMs) {
      this.#reboot = undefined;
      return [];
    }
    return endpoints.map((probe) => ({ probe, onOutcome: (outcome) => reboot.endpoints.push(outcome) }));
  }

  get #isBooting(): boolean {
    return this.#reboot !== undefined && this.probedAt - this.#reboot.machineDownAt < maxReturnMs;
  }

  /**
   * A lost node's connections are reset, so any sign of life spares it: one IP family that works, or an answer at its
   * own address while a firewall drops the probes of its pod network. The machine's probes begin one wait later.
   */
  get #isLost(): boolean {
    const lagMs = this.#podPaths.size === 0 ? 0 : maxWaitMs;
    const isMachineGone = this.#machine.provenSilentMs >= lostAfterMs - lagMs;
    return this.#silentMs >= lostAfterMs && (isMachineGone || this.#declared.isAgreedDown);
  }

  /** The paths that the node's traffic takes. */
  get #paths(): ProbedPath[] {
    return this.#podPaths.size === 0 ? [this.#machine] : [...this.#podPaths.values()];
  }

  /** For how long all of those paths have been silent. */
  get #silentMs(): number {
    return Math.min(...this.#paths.map(({ silentMs }) => silentMs));
  }
}

// Which nodes are probed when, within a fixed budget. No I/O and no clock.
import { isDeepStrictEqual } from 'node:util';
import { isAnswer } from '../../transport/tcp-probe.ts';
import type { Unreachable, UnreachableNodes } from '../rules/reachability.ts';
import { PeerState, type PeerTargets, type PlannedProbe } from './peer-state.ts';

export const defaultIntervalMs = 1000;
const nodesPerRound = 24;
/** The pace and the budget for nodes with an unanswered probe. */
const retryMs = 250;
const nodesPerRetry = 12;
/**
 * To a node that is cut off, every other node is silent. So a silence counts towards `lost` only while something else
 * has answered within `connected`. To keep that evidence fresh, another node is probed out of turn, and then the gateway.
 */
const sinceLastAnswerMs = { askNode: 500, askGateway: 1000, connected: 2500 };

/** The nodes of one watch. Each watch has its own budget, so a long list does not slow down a short one. */
interface Demand {
  readonly names: ReadonlySet<string>;
  readonly intervalMs: number;
  dueAt: number;
}

/** Rounds fall on multiples of their interval, so that they share a wake-up and a probe. */
const nextMultiple = (now: number, stepMs: number): number => (Math.floor(now / stepMs) + 1) * stepMs;

export class ProbeSchedule {
  /** Replaced with each change. */
  unreachable: UnreachableNodes = new Map();
  readonly #targetsOf: (name: string) => PeerTargets | undefined;
  readonly #demands = new Map<object, Demand>();
  readonly #peers = new Map<string, PeerState>();
  /** Nodes that are probed out of turn. */
  readonly #doubted = new Set<string>();
  #steppedAt = 0;
  #answeredAt = Number.NEGATIVE_INFINITY;

  constructor(targetsOf: (name: string) => PeerTargets | undefined) {
    this.#targetsOf = targetsOf;
  }

  peer(name: string): PeerState | undefined {
    return this.#peers.get(name);
  }

  follow(watch: object, names: ReadonlySet<string>, intervalMs: number, now: number): void {
    const before = this.#demands.get(watch);
    if (isDeepStrictEqual(before?.names, names)) return;

    const dueAt = Math.min(before?.dueAt ?? Infinity, nextMultiple(now, defaultIntervalMs));
    if (names.size === 0) this.#demands.delete(watch);
    else this.#demands.set(watch, { names, intervalMs, dueAt });

    for (const name of names) if (!this.#peers.has(name)) this.#peers.set(name, new PeerState());
    const demands = [...this.#demands.values()];
    for (const name of before?.names ?? []) {
      if (demands.some((demand) => demand.names.has(name))) continue;
      this.#peers.delete(name);
      this.#review(name);
    }
  }

  /** Has a followed node probed out of turn. */
  doubt(name: string): void {
    if (this.#peers.has(name)) this.#doubted.add(name);
  }

  /** Whether the caller should probe the gateway after this step, and report its answer with `noteAnswer`. */
  get needsGateway(): boolean {
    return this.#needsEvidence(sinceLastAnswerMs.askGateway);
  }

  /** Something outside this host has answered. */
  noteAnswer(): void {
    this.#answeredAt = this.#steppedAt;
  }

  /** When `step` has work. Infinity: never. */
  get dueAt(): number {
    const rounds = [...this.#demands.values()].map(({ dueAt }) => dueAt);
    if (this.#doubted.size > 0) rounds.push(this.#steppedAt + retryMs);
    if (this.unreachable.size > 0) rounds.push(nextMultiple(this.#steppedAt, defaultIntervalMs));
    return Math.min(...rounds);
  }

  step(now: number): PlannedProbe[] {
    const due = this.#longestWaiting(this.#doubted, nodesPerRetry);
    if (now >= nextMultiple(this.#steppedAt, defaultIntervalMs))
      due.push(...this.#longestWaiting(this.unreachable.keys(), nodesPerRetry));
    for (const demand of this.#demands.values()) {
      if (now < demand.dueAt) continue;
      demand.dueAt = nextMultiple(now, demand.intervalMs);
      due.push(...this.#longestWaiting(demand.names, nodesPerRound));
    }
    this.#steppedAt = now;
    if (this.#needsEvidence(sinceLastAnswerMs.askNode)) {
      const answering = [...this.#peers].flatMap(([name, peer]) => (peer.isAnswering ? name : []));
      due.push(...this.#longestWaiting(answering, 1));
    }
    return [...new Set(due)].flatMap((name) => this.#plan(name, now));
  }

  #needsEvidence(afterMs: number): boolean {
    if (this.#steppedAt - this.#answeredAt < afterMs) return false;
    return [...this.#doubted, ...this.unreachable.keys()].some((name) => this.#peers.get(name)?.mayBecomeLost);
  }

  #longestWaiting(names: Iterable<string>, count: number): string[] {
    const probedAt = (name: string): number => this.#peers.get(name)!.probedAt;
    return [...names].sort((a, b) => probedAt(a) - probedAt(b) || 0).slice(0, count);
  }

  #plan(name: string, now: number): PlannedProbe[] {
    const targets = this.#targetsOf(name);
    // An endpoint may name a node that does not exist. That node has no verdict, unless it was lost before its deletion.
    if (targets === undefined && this.unreachable.get(name)?.silence !== 'lost') this.#peers.set(name, new PeerState());
    const peer = this.#peers.get(name)!;
    const isConnected = now - this.#answeredAt < sinceLastAnswerMs.connected;
    const planned = targets === undefined ? [] : peer.plan(targets, now, isConnected);
    peer.probedAt = now;
    this.#review(name);

    return planned.map(({ probe, onOutcome }) => ({
      probe,
      onOutcome: (outcome) => {
        if (isAnswer(outcome)) this.noteAnswer();
        onOutcome(outcome);
        this.#review(name);
      },
    }));
  }

  #review(name: string): void {
    const peer = this.#peers.get(name);
    if (peer?.isInDoubt) this.#doubted.add(name);
    else this.#doubted.delete(name);

    const verdict = peer?.verdict;
    if (isDeepStrictEqual(verdict, this.unreachable.get(name))) return;
    const unreachable = new Map<string, Unreachable>(this.unreachable);
    if (verdict === undefined) unreachable.delete(name);
    else unreachable.set(name, verdict);
    this.unreachable = unreachable;
  }
}

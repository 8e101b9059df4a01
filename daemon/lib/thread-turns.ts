// Tells what each turn of the event loop spends its time on. Work says whom it is for where it starts or resumes, whereas
// AsyncLocalStorage would slow every request.

import { afterMicrotasks } from './after-microtasks.ts';
import type { Logger } from './logger.ts';

/** One of a few names, or the logger of a component. */
export type Source = string | Logger;

/** `spentMs`: the time of each source, valid during the call. The rest of the turn went to work that named none. */
export type TurnListener = (beganAt: number, endedAt: number, spentMs: ReadonlyMap<Source, number>) => void;

let listener: TurnListener | undefined;
let turnBeganAt: number | undefined;
let current: Source | undefined;
let currentSince = 0;
let spentMs = new Map<Source, number>();

/** Starts the measuring. A turn in which no work names its source is not reported. */
export function listenToTurns(onTurn: TurnListener): void {
  listener = onTurn;
}

/** Charges the thread's time to `source`, until another is named or the thread returns to the event loop. */
export function workFor(source: Source | undefined): void {
  if (listener === undefined || source === undefined || source === current) return;
  const now = performance.now();
  if (current === undefined) afterMicrotasks(endWork);
  else charge(current, now);
  current = source;
  currentSince = now;
  if (turnBeganAt !== undefined) return;
  turnBeganAt = now;
  setImmediate(endTurn);
}

/** For work that will resume in a later turn. */
export const currentSource = (): Source | undefined => current;

function charge(source: Source, now: number): void {
  spentMs.set(source, (spentMs.get(source) ?? 0) + now - currentSince);
}

function endWork(): void {
  charge(current!, performance.now());
  current = undefined;
}

function endTurn(): void {
  listener!(turnBeganAt!, performance.now(), spentMs);
  turnBeganAt = undefined;
  spentMs = new Map();
}

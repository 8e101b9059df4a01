const maxTurnMs = 8;

/**
 * Returns a handler of a native thread's wake-ups that calls `deliver`. Node serves up to 1,000 wake-ups in a row, so a hub that
 * always has more would hold the event loop for seconds. Here the next delivery waits for the end of the turn instead.
 */
export function pacedWakeUps(deliver: () => void): () => void {
  let firstAt: number | undefined;
  let isDeferred = false;
  const endTurn = (): void => {
    firstAt = undefined;
    if (isDeferred) onWakeUp();
  };
  const onWakeUp = (): void => {
    const now = performance.now();
    if (firstAt === undefined) setImmediate(endTurn);
    firstAt ??= now;
    isDeferred = now - firstAt > maxTurnMs;
    if (!isDeferred) deliver();
  };
  return onWakeUp;
}

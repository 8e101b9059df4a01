/**
 * Returns the result of `work`, and the turns of the event loop that passed meanwhile. Each look at the clock takes 10 ms,
 * so work that is done in time slices takes the same number of turns on any machine.
 */
export async function countTurns<T>(work: () => Promise<T>): Promise<[T, number]> {
  const realNow = performance.now;
  let now = performance.now();
  let turns = 0;
  performance.now = () => {
    now += 10;
    return now;
  };
  const count = (): void => {
    turns++;
    next = setImmediate(count);
  };
  let next = setImmediate(count);
  try {
    return [await work(), turns];
  } finally {
    clearImmediate(next);
    performance.now = realNow;
  }
}

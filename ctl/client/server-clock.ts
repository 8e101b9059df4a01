// Tells the time by the server's clock. Objects and logs carry the cluster's times, and this machine's clock may be wrong.

/** The Date header has whole seconds and arrives with a delay, so a smaller difference says nothing about the clocks. */
const toleranceMs = 5000;

let offsetMs = 0;

/** Compares this machine's clock with the Date header of a response. */
export function readServerClock({ date }: { readonly date?: unknown }): void {
  const differenceMs = Date.parse(String(date)) - Date.now();
  if (!Number.isNaN(differenceMs)) offsetMs = Math.abs(differenceMs) > toleranceMs ? differenceMs : 0;
}

/** Converts a time of this machine's clock to the server's. Until a server has answered, the clocks count as equal. */
export const serverTime = (localMs: number = Date.now()): number => localMs + offsetMs;

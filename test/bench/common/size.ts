/** Returns `full`, or `quick` under `npm run bench -- --quick`, which only shows that a benchmark starts and finishes. */
export const sized = <T>(full: T, quick: T): T => (process.env['BALSA_BENCH_QUICK'] === undefined ? full : quick);

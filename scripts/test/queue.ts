/**
 * Runs `jobs` in their order. The next one starts whenever those that run take fewer than `cores` together,
 * so many jobs that mostly wait run side by side, but few that compute.
 */
export async function runQueue<Job>(
  jobs: readonly Job[],
  cores: number,
  coresOf: (job: Job) => number,
  run: (job: Job) => Promise<void>,
): Promise<void> {
  const running = new Map<Job, Promise<void>>();
  const busyCores = (): number => [...running.keys()].reduce((sum, job) => sum + coresOf(job), 0);

  for (const job of jobs) {
    while (busyCores() >= cores) await Promise.race(running.values());
    const ended = run(job).finally(() => running.delete(job));
    running.set(job, ended);
  }
  await Promise.all(running.values());
}

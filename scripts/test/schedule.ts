import type { Run } from './suites.ts';

/** Starts each run when its turn has come: see `background` and `beside`. Returns the results in the order of `runs`. */
export async function schedule<Result>(
  runs: readonly Run[],
  execute: (run: Run) => Promise<Result>,
): Promise<Result[]> {
  const started: Promise<Result>[] = [];
  const foreground: Promise<Result>[] = [];
  let background: Promise<unknown> = Promise.resolve();
  for (const [index, run] of runs.entries()) {
    if (run.beside === undefined || run.beside !== runs[index - 1]?.name) await Promise.all(foreground);
    const result = run.background ? background.then(() => execute(run)) : execute(run);
    started.push(result);
    if (run.background) background = result;
    else foreground.push(result);
  }
  return Promise.all(started);
}

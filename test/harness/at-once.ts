/** Runs `task` for the items in their order, `jobs` at a time. */
export async function forEachAtOnce<T>(items: Iterable<T>, task: (item: T) => Promise<unknown>, jobs = 8) {
  const queue = Iterator.from(items);
  const work = async (): Promise<void> => {
    for (const item of queue) await task(item);
  };
  await Promise.all(Array.from({ length: jobs }, work));
}

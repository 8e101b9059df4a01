type Handler = () => void | Promise<void>;

/** Collects what has to be undone. It has the shape that the integration harness takes from a test. */
export interface Scope {
  teardown(handler: Handler): void;
}

const pending: Handler[] = [];
let unwinding = Promise.resolve();

/** Runs the handlers above `depth`, the last one first. One that fails does not stop the others. */
function unwind(depth: number): Promise<void> {
  unwinding = unwinding.then(async () => {
    while (pending.length > depth) {
      try {
        await pending.pop()?.();
      } catch (error) {
        console.error('bench: a clean-up failed:', error);
        process.exitCode = 1;
      }
    }
  });
  return unwinding;
}

for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const)
  process.on(signal, () => void unwind(0).then(() => process.exit(1)));
process.on('uncaughtException', (error) => {
  console.error(error);
  void unwind(0).then(() => process.exit(1));
});

/** Runs `work` and then its teardown handlers, also if it throws or the process gets a signal. */
export async function withCleanUp<T>(work: (scope: Scope) => Promise<T>): Promise<T> {
  const depth = pending.length;
  try {
    return await work({ teardown: (handler) => pending.push(handler) });
  } finally {
    await unwind(depth);
  }
}

const steps = 10;

/**
 * Calls `expire` when this process has been able to wait for `ms`, and returns the function that cancels. A stall of the event
 * loop or a SIGSTOP uses up a tenth of the time however long it lasts, and what has arrived meanwhile is read first. Use it where a
 * timeout blames the other side. The timer does not keep the process alive.
 */
export function runningTimeout(ms: number, expire: () => void): () => void {
  let remaining = steps;
  let last: NodeJS.Immediate | undefined;
  const timer = setInterval(
    () => {
      if (--remaining > 0) return;
      clearInterval(timer);
      last = setImmediate(expire);
    },
    Math.min(Math.ceil(ms / steps), 2 ** 31 - 1),
  ).unref();
  return () => {
    clearInterval(timer);
    clearImmediate(last);
  };
}

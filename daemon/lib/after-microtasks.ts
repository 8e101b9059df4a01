const settled = Promise.resolve();

/**
 * Runs `task` when everything that can go on without the event loop has done so. What was begun together is then still together, as with
 * `setImmediate`, but it does not wait for whatever else the turn brings.
 */
export function afterMicrotasks(task: () => void): void {
  void settled.then(() => process.nextTick(task));
}

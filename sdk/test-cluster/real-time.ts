type WaitAsync = (cell: Int32Array, index: number, value: number, ms: number) => { value: Promise<string> | string };

/** Waits for real time: no fake timers replace `Atomics.waitAsync`. It does not keep the process alive. */
export async function sleep(ms: number): Promise<void> {
  const { waitAsync } = Atomics as unknown as { waitAsync: WaitAsync };
  await waitAsync(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms).value;
}

// Loaded into balsad with `--import`. After SIGUSR2, the main thread is blocked for 0.8 s of each second, at no cost in CPU time.
process.once('SIGUSR2', () =>
  setInterval(() => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 800), 1000),
);

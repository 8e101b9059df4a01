// Loaded into balsad with `--import`. From one SIGUSR2 to the next, the main thread is blocked for 0.8 s of each second, at no cost in CPU time.
let timer;
process.on('SIGUSR2', () => {
  const block = () => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 800);
  timer = timer === undefined ? setInterval(block, 1000) : clearInterval(timer);
});

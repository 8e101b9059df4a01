// Preloaded into a real agent that has --expose-gc: at SIGUSR2, writes the bytes of its live objects and buffers to a file.
import { writeFileSync } from 'node:fs';

const file = new URL(import.meta.url).searchParams.get('file') ?? '';

process.on('SIGUSR2', () => {
  globalThis.gc?.();
  const { heapUsed, external } = process.memoryUsage();
  writeFileSync(file, `${heapUsed + external}\n`);
});

// Loaded into balsad with `--import`. SIGUSR2 makes of the thread that serves the API the worst neighbour it can be: it takes all threads
// of libuv's pool, and then makes garbage without a pause for as long as the file `stalled` is in the directory above `--data-dir`.
import { execFileSync } from 'node:child_process';
import { closeSync, existsSync, open, openSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { isMainThread } from 'node:worker_threads';

const poolThreads = Number(process.env['UV_THREADPOOL_SIZE'] ?? 4);

function stall() {
  const directory = dirname(process.argv.find((flag) => flag.startsWith('--data-dir=')).split('=')[1]);
  const [stalled, pipe] = ['stalled', 'pipe'].map((name) => join(directory, name));
  execFileSync('mkfifo', [pipe]);
  // Who opens a pipe for reading waits for a writer.
  let waiting = poolThreads;
  let writer;
  for (let thread = 0; thread < poolThreads; thread++)
    open(pipe, 'r', (error, reader) => {
      if (error) throw error;
      closeSync(reader);
      if (--waiting > 0) return;
      closeSync(writer);
      rmSync(pipe);
    });
  writeFileSync(stalled, '');
  // Kept long enough to get into the old heap, so that there are full collections.
  const kept = [];
  for (let round = 0; existsSync(stalled); round++)
    kept[round % 1000] = Array.from({ length: 1000 }, (_, index) => ({ round, index }));
  writer = openSync(pipe, 'r+');
}

if (isMainThread) process.on('SIGUSR2', stall);

// Loaded into balsad with --import. Answers on heap.sock in the node's directory: to `bytes` with the size of what is alive
// after a full collection, and to the path of a file by writing a heap snapshot there.
import { createServer } from 'node:net';
import { dirname, join } from 'node:path';
import { getHeapSpaceStatistics, getHeapStatistics, writeHeapSnapshot } from 'node:v8';
import { isMainThread } from 'node:worker_threads';

function liveBytes() {
  // Buffers are freed by the collection after the one that finds them dead.
  for (let i = 0; i < 2; i++) globalThis.gc();
  // Compiled code grows for as long as functions become hot.
  const data = getHeapSpaceStatistics().filter((space) => !space.space_name.startsWith('code'));
  return data.reduce((sum, space) => sum + space.space_used_size, getHeapStatistics().external_memory);
}

const dataDir = process.argv.find((word) => word.startsWith('--data-dir='))?.slice('--data-dir='.length);
if (isMainThread && dataDir !== undefined)
  createServer((socket) =>
    socket.once('data', (order) =>
      socket.end(`${order}` === 'bytes' ? `${liveBytes()}` : writeHeapSnapshot(`${order}`)),
    ),
  )
    .listen(join(dirname(dataDir), 'heap.sock'))
    .unref();

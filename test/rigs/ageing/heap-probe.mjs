// Loaded into balsad with --import. Its main thread answers on main.sock in the node's directory, and its Raft thread on raft.sock:
// to `bytes` with sizes after a full collection, and to the path of a file by writing a heap snapshot there.
import { createServer } from 'node:net';
import { dirname, join } from 'node:path';
import { getHeapSpaceStatistics, getHeapStatistics, writeHeapSnapshot } from 'node:v8';
import { isMainThread, workerData } from 'node:worker_threads';

async function sizes() {
  // Buffers are freed by the collection after the one that finds them dead.
  for (let i = 0; i < 2; i++) globalThis.gc();
  await globalThis.trimMalloc?.();
  // Compiled code grows for as long as functions become hot. Its tables and the bytecode are in the trusted spaces.
  const data = getHeapSpaceStatistics().filter((space) => !/^(code|trusted)/.test(space.space_name));
  const { external_memory, total_physical_size } = getHeapStatistics();
  return {
    live: data.reduce((sum, space) => sum + space.space_used_size, external_memory),
    resident: total_physical_size + external_memory,
  };
}

const answerOn = (path) =>
  createServer((socket) =>
    socket.once('data', async (order) =>
      socket.end(`${order}` === 'bytes' ? JSON.stringify(await sizes()) : writeHeapSnapshot(`${order}`)),
    ),
  )
    .listen(path)
    .unref();

const dataDir = process.argv.find((word) => word.startsWith('--data-dir='))?.slice('--data-dir='.length);
if (isMainThread && dataDir !== undefined) answerOn(join(dirname(dataDir), 'main.sock'));
if (workerData?.memberId !== undefined) answerOn(join(workerData.dataDir, '../../../raft.sock'));

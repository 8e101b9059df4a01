/**
 * `npm run test:heartbeats -- [--days 30] [--nodes 8]`: a node's heartbeats of a month in minutes; the nodes share them. Prints now and then
 * how large the server's memory and store are, in MiB: all of it has to stay as it is.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';
import { createTestNode, requireRoot } from '../../harness/test-node.ts';

const { values } = parseArgs({
  options: { days: { type: 'string', default: '30' }, nodes: { type: 'string', default: '8' } },
});
requireRoot();
const handlers: (() => Promise<void>)[] = [];
const node = createTestNode({ teardown: (handler) => void handlers.push(handler) });
let cleaning: Promise<void> | undefined;
const cleanAll = async (): Promise<void> => {
  for (const handler of handlers) await handler();
};
/** Whoever asks second, as what is interrupted does, waits for the first. */
const clean = (): Promise<void> => (cleaning ??= cleanAll());
process.once('SIGINT', () => void clean().then(() => process.exit(130)));

const mebibytes = (bytes: number): string => (bytes / 1024 ** 2).toFixed(1);
const headings = ['heartbeats', 'revision', 'resident', 'heap', 'external', 'store', 'in use'];
const print = (cells: readonly (string | number)[]): void =>
  void process.stdout.write(`${cells.map((cell) => String(cell).padStart(10)).join(' ')}\n`);

let code = 1;
try {
  await node.start();
  const writer = fileURLToPath(new URL('heartbeat-writer.ts', import.meta.url));
  const [program, args] = node.namespace.enter([
    ...[process.execPath, '--import=tsx', writer],
    ...[node.kubeconfig, values.days, values.nodes],
  ]);
  const writing = spawn(program, args, { stdio: ['ignore', 'pipe', 'inherit'] });
  const ended = once(writing, 'exit') as Promise<[number | null]>;
  print(headings);
  for await (const line of createInterface(writing.stdout)) {
    // The server does so every five minutes, which is far more often than between two of these lines.
    await node.balsactl('compact');
    const { store } = JSON.parse((await node.balsactl('status', '-o', 'json')).stdout);
    const { heartbeats, resident, heap, external } = JSON.parse(line) as Record<string, number>;
    const sizes = [resident, heap, external, store.diskSize, store.diskSizeInUse].map((size) =>
      mebibytes(Number(size)),
    );
    print([heartbeats ?? 0, store.revision, ...sizes]);
  }
  code = (await ended)[0] ?? 1;
} finally {
  await clean();
}
process.exit(code);

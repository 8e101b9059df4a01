// Writes a month of heartbeats in minutes, and prints the sizes of the server's memory and store in MiB. A reader must
// judge whether they are flat.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';
import { withCleanUp } from '../../bench/common/clean-up.ts';
import { createTestNode } from '../../harness/test-node.ts';
import { finish, optionsOf } from '../program.ts';

const options = optionsOf('heartbeats');

const mebibytes = (bytes: number): string => (bytes / 1024 ** 2).toFixed(1);
const headings = ['heartbeats', 'revision', 'resident', 'heap', 'external', 'store', 'in use'];
const print = (cells: readonly (string | number)[]): void =>
  void process.stdout.write(`${cells.map((cell) => String(cell).padStart(10)).join(' ')}\n`);

const code = await withCleanUp(async (scope) => {
  const node = createTestNode(scope);
  await node.start();
  const writer = fileURLToPath(new URL('heartbeat-writer.ts', import.meta.url));
  const [program, args] = node.namespace.enter([
    ...[process.execPath, '--import=tsx', writer],
    ...[node.kubeconfig, `${options.days}`, `${options.nodes}`],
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
  return (await ended)[0];
});
finish(code === 0);

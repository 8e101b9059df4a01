import { readFileSync, rmSync } from 'node:fs';
import { connect } from 'node:net';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { fileURLToPath } from 'node:url';
import type { TestNode } from '../../harness/test-node.ts';

/** Options of Node.js that let the functions below look into a balsad. */
export const heapProbeOptions = [
  '--expose-gc',
  `--import=${fileURLToPath(new URL('heap-probe.mjs', import.meta.url))}`,
];

export type Thread = 'main' | 'raft';

function askProbe(node: TestNode, thread: Thread, order: string): Promise<string> {
  const socket = connect(join(node.directory, `${thread}.sock`));
  socket.write(order);
  return text(socket);
}

const heapSizes = async (node: TestNode, thread: Thread): Promise<{ live: number; resident: number }> =>
  JSON.parse(await askProbe(node, thread, 'bytes'));

export const heapBytes = async (node: TestNode): Promise<number> => (await heapSizes(node, 'main')).live;

/** What is alive in each thread's heap, and as `native` the process's anonymous memory outside the heaps. */
export async function memoryBytes(node: TestNode, threads: readonly Thread[]): Promise<Map<string, number>> {
  const heaps = [];
  for (const thread of threads) heaps.push({ thread, ...(await heapSizes(node, thread)) });
  const anonymous = 1024 * Number(/RssAnon:\s+(\d+)/.exec(readFileSync(`/proc/${node.pid}/status`, 'utf8'))[1]);
  const native = heaps.reduce((rest, { resident }) => rest - resident, anonymous);
  return new Map([...heaps.map(({ thread, live }) => [`${thread} heap`, live] as const), ['native', native]]);
}

/** How many fields name an owner. */
const ownerDepth = 4;
/** What V8 keeps for the code that it runs. */
const engineTypes = ['code', 'object shape'];

/** Numbers of objects by their owner: the last fields on the shortest path from a root, such as `hub.#caches.#history`. */
export type HeapCensus = ReadonlyMap<string, number>;

/** V8's IDs cannot tell which objects are new: balsad's idle collection resets them. */
export async function heapCensus(node: TestNode, thread: Thread): Promise<HeapCensus> {
  const file = await askProbe(node, thread, join(node.directory, 'heap.json'));
  const { snapshot, nodes, edges, strings } = JSON.parse(readFileSync(file, 'utf8'));
  rmSync(file);
  const { node_fields: fields, node_types: nodeTypes, edge_types: edgeTypes } = snapshot.meta;
  const read = (index: number, field: string): number => nodes[index * fields.length + fields.indexOf(field)];
  const typeOf = (index: number): string => nodeTypes[0][read(index, 'type')];
  const firstEdges = [0];
  for (let i = 0; i < snapshot.node_count; i++) firstEdges.push(firstEdges[i] + 3 * read(i, 'edge_count'));
  const paths = new Map<number, readonly string[]>([[0, []]]);
  const owners = new Map<string, number>();
  // A Map is iterated in the order of insertion, so this is a breadth-first search.
  for (const [index, path] of paths) {
    owners.set(path.join('.'), (owners.get(path.join('.')) ?? 0) + 1);
    for (let edge = firstEdges[index]; edge < firstEdges[index + 1]; edge += 3) {
      const type = edgeTypes[0][edges[edge]];
      const target = edges[edge + 2] / fields.length;
      if (type === 'weak' || paths.has(target) || engineTypes.includes(typeOf(target))) continue;
      const name = ['property', 'context'].includes(type) ? strings[edges[edge + 1]] : '';
      paths.set(target, /^#?[a-zA-Z_$]+\d*$/.test(name) ? [...path, name].slice(-ownerDepth) : path);
    }
  }
  return owners;
}

/** Describes the owners that have gained at least `least` objects, the largest gain first. */
export function describeGains(before: HeapCensus, after: HeapCensus, least: number): string[] {
  return [...after]
    .map(([owner, count]) => ({ owner, count, gain: count - (before.get(owner) ?? 0) }))
    .filter(({ gain }) => gain >= least)
    .sort((a, b) => b.gain - a.gain)
    .map(({ owner, count, gain }) => `${owner}: ${count - gain} -> ${count}`);
}

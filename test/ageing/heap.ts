import { readFileSync, rmSync } from 'node:fs';
import { connect } from 'node:net';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { fileURLToPath } from 'node:url';
import type { TestNode } from '../harness/test-node.ts';

/** Options of Node.js that let the functions below look into a balsad. */
export const heapProbeOptions = [
  '--expose-gc',
  `--import=${fileURLToPath(new URL('heap-probe.mjs', import.meta.url))}`,
];

function askProbe(node: TestNode, order: string): Promise<string> {
  const socket = connect(join(node.directory, 'heap.sock'));
  socket.write(order);
  return text(socket);
}

export const heapBytes = async (node: TestNode): Promise<number> => Number(await askProbe(node, 'bytes'));

/** How many fields name an owner. */
const ownerDepth = 4;
/** What V8 keeps for the code that it runs. */
const engineTypes = ['code', 'object shape'];

/** Numbers of objects by their owner: the last fields on the shortest path from a root, such as `hub.#caches.#history`. */
export type HeapCensus = ReadonlyMap<string, number>;

/** V8's IDs cannot tell which objects are new: balsad's idle collection resets them. */
export async function heapCensus(node: TestNode): Promise<HeapCensus> {
  const file = await askProbe(node, join(node.directory, 'heap.json'));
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

import { readFileSync, rmSync } from 'node:fs';
import { connect } from 'node:net';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import type { TestNode } from '../../harness/test-node.ts';

/** Options of Node.js that let the functions below look into a balsad. */
export const heapProbeOptions = ['--expose-gc', `--import=${join(import.meta.dirname, 'heap-probe.mjs')}`];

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

/**
 * Numbers of objects by their owner: the last fields on the shortest path from a root, such as `hub.#caches.#history`.
 *
 * A function that waits in `await` or `yield` begins a new path, such as `listAndWatch()`. A snapshot has no names for
 * most local variables, and the fields that lead to the function belong to whatever will wake it. Without this rule,
 * the variables of all loops over streams would count as one listener inside Node.js.
 *
 * Of several waiting calls of a function, only the largest counts. Each holds a few values of its last iteration, so
 * their sum wanders by hundreds without a leak. The number of calls is an owner of its own: `calls of listAndWatch()`.
 */
export type HeapCensus = ReadonlyMap<string, number>;

/** V8's IDs cannot tell which objects are new: balsad's idle collection resets them. */
export async function heapCensus(node: TestNode, thread: Thread): Promise<HeapCensus> {
  return takeCensusFrom(await askProbe(node, thread, join(node.directory, 'heap.json')));
}

/** Reads a heap snapshot, and deletes its file. */
export function takeCensusFrom(file: string): HeapCensus {
  const { snapshot, nodes, edges, strings } = JSON.parse(readFileSync(file, 'utf8'));
  rmSync(file);
  const { node_fields: fields, node_types: nodeTypes, edge_types: edgeTypes } = snapshot.meta;
  const read = (index: number, field: string): number => nodes[index * fields.length + fields.indexOf(field)];
  const typeOf = (index: number): string => nodeTypes[0][read(index, 'type')];
  const firstEdges = [0];
  for (let i = 0; i < snapshot.node_count; i++) firstEdges.push(firstEdges[i] + 3 * read(i, 'edge_count'));
  const follow = (index: number, name: string): number | undefined => {
    for (let edge = firstEdges[index]; edge < firstEdges[index + 1]; edge += 3) {
      const isInternal = edgeTypes[0][edges[edge]] === 'internal';
      if (isInternal && strings[edges[edge + 1]] === name) return edges[edge + 2] / fields.length;
    }
    return undefined;
  };
  const waitingFunctionOf = (index: number): string | undefined => {
    if (follow(index, 'parameters_and_registers') === undefined) return undefined;
    return `${strings[read(follow(index, 'function'), 'name')] || 'anonymous'}()`;
  };

  const paths = new Map<number, readonly string[]>([[0, []]]);
  const counts = new Map<string, number>();
  const count = (owner: string): void => void counts.set(owner, (counts.get(owner) ?? 0) + 1);
  // A Map is iterated in the order of insertion, so this is a breadth-first search.
  for (const [index, path] of paths) {
    count(path.join('.'));
    for (let edge = firstEdges[index]; edge < firstEdges[index + 1]; edge += 3) {
      const type = edgeTypes[0][edges[edge]];
      const target = edges[edge + 2] / fields.length;
      if (type === 'weak' || paths.has(target) || engineTypes.includes(typeOf(target))) continue;
      const name = ['property', 'context'].includes(type) ? strings[edges[edge + 1]] : '';
      const waiting = waitingFunctionOf(target);
      if (waiting === undefined) {
        paths.set(target, /^#?[a-zA-Z_$]+\d*$/.test(name) ? [...path, name].slice(-ownerDepth) : path);
      } else {
        paths.set(target, [`${waiting}@${target}`]);
        count(`calls of ${waiting}`);
      }
    }
  }
  return keepLargestCalls(counts);
}

/** Makes one owner of those that differ only in the call, such as `lines()@17.rest` and `lines()@42.rest`. */
function keepLargestCalls(counts: ReadonlyMap<string, number>): HeapCensus {
  const owners = new Map<string, number>();
  for (const [path, count] of counts) {
    const owner = path.replace(/@\d+/, '');
    owners.set(owner, Math.max(owners.get(owner) ?? 0, count));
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

import { nextTurn } from '../../lib/time-slices.ts';
import type { RangeResult, Store } from '../../store/store.ts';
import { memoryBudget } from '../memory-budget.ts';

const largestValueBytes = 1.5 * 2 ** 20;
/** `most`: the largest values may follow a page of small ones. */
const pageKeys = { least: 8, first: 32, most: Math.min(1000, Math.ceil(memoryBudget.storePage / largestValueBytes)) };
const pageBytes = 8 * 2 ** 20;

/** The keys from `first` on and before `rangeEnd` at one revision (0: the newest), in pages that are shorter where values are large. */
export async function* storePages(
  store: Store,
  first: Buffer,
  rangeEnd: Buffer,
  at = 0,
): AsyncGenerator<Pick<RangeResult, 'kvs' | 'count' | 'revision'>> {
  let [key, revision, limit] = [first, at, pageKeys.first];
  for (;;) {
    const page = await store.range({ key, rangeEnd, limit, revision });
    if (revision === 0) revision = page.revision;
    yield { kvs: page.kvs, count: page.count, revision };
    const last = page.kvs.at(-1);
    if (!page.more || last === undefined) return;
    key = Buffer.concat([last.key, Buffer.from([0])]);
    const largest = page.kvs.reduce((most, { value }) => Math.max(most, value.length), 1);
    limit = Math.max(pageKeys.least, Math.min(Math.floor(pageBytes / largest), limit * 4, pageKeys.most));
    // The embedded store answers at once, and Node frees an addon's buffers only between two turns of the event loop.
    await nextTurn();
  }
}

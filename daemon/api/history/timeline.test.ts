import * as fc from 'fast-check';
import t from 'tap';
import { mergeRecords } from './timeline.ts';

t.test('however the servers cut their pages, together they give each change once, with the best time', async (t) => {
  const server = fc.record({ from: fc.integer({ min: 1, max: 30 }), pageSize: fc.integer({ min: 2, max: 9 }) });
  await fc.assert(
    fc.property(fc.integer({ min: 1, max: 30 }), fc.array(server, { minLength: 1, maxLength: 3 }), (last, servers) => {
      const recordsOf = ({ from, pageSize }, index: number, before: number) => {
        const entries = Array.from({ length: last }, (_, i) => i + 1)
          .filter((revision) => revision >= from && revision < before)
          .map((revision) => ({
            key: 'a',
            revision,
            createRevision: 1,
            version: revision,
            value: Buffer.alloc(0),
            seenAt: revision === from ? undefined : 10 * revision + index,
          }));
        const spans = [{ from: { revision: from, at: 10 * from }, to: { revision: 99, at: 990 } }];
        return { entries: entries.slice(-pageSize), isCut: entries.length >= pageSize, spans, warnings: [] };
      };
      const query = { horizon: 0, now: 1000, current: undefined, absentAt: undefined, isVisible: () => true };
      const found: unknown[] = [];
      for (let before = 100, more = true; more;) {
        const page = mergeRecords(
          servers.map((each, index) => recordsOf(each, index, before)),
          query,
        );
        found.unshift(...page.changes.map(({ revision, seenAt }) => [revision, seenAt]));
        more = page.more;
        if (more) before = page.changes[0].revision;
      }
      const expected = Array.from({ length: last }, (_, i) => [i + 1, servers.findIndex(({ from }) => from <= i)])
        .filter(([, index]) => index !== -1)
        .map(([revision, index]) => [revision, 10 * revision + index]);
      return JSON.stringify(found) === JSON.stringify(expected);
    }),
    { numRuns: 500 },
  );
  t.pass();
});

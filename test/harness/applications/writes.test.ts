import t from 'tap';
import { findTwoWriters, gapsMs, lostWrites, type Write } from './writes.ts';

const write = (writer: string | undefined, at: number, fields: Partial<Write> = {}): Write => ({
  id: `${writer}-${at}`,
  writer,
  sentAt: at,
  acknowledgedAt: at + 10,
  ...fields,
});

t.test('two pods are two writers only if the old pod takes a write after the new pod has begun', async (t) => {
  const handover = [write('old', 0), write('new', 2000)];
  t.same(findTwoWriters(handover), []);
  t.same(findTwoWriters([...handover, write('old', 1000, { acknowledgedAt: 9000 })]), [], 'a delayed answer');
  t.same(findTwoWriters([...handover, write('old', 5010)]), [
    'two writers: old acknowledged 1 writes in the 3.0 s after new began',
  ]);
  t.same(findTwoWriters([write(undefined, 0), write('new', 1), write(undefined, 5000)]), [], 'replicas');

  const earlyPostmaster = [write('old', 0), write('old', 1000), write('new', 2000, { writerStartedAt: 500 })];
  t.match(findTwoWriters(earlyPostmaster), [/^two writers: old/]);
});

t.test('an acknowledged write must be stored, and an unacknowledged write may be', async (t) => {
  const writes = [write('old', 0), write('new', 1)];
  t.same(lostWrites(writes, ['old-0', 'new-1', 'new-2']), []);
  t.same(lostWrites(writes, ['new-1']), [writes[0]]);
});

t.test('an outage that lasts to the end counts', async (t) => {
  t.same(gapsMs([write('old', 0), write('old', 990)], 500, 8000), [500, 7000]);
});

import t from 'tap';
import {
  findLostWrites,
  findTwoWriters,
  findWorseThanKubernetes,
  longestGapMs,
  type Outcome,
  type Write,
} from './judge.ts';

const write = (writer: string, sentAt: number, fields: Partial<Write> = {}): Write => ({
  id: `${writer}-${sentAt}`,
  writer,
  sentAt,
  acknowledgedAt: sentAt + 10,
  ...fields,
});

t.test('two pods are two writers only if the old pod takes a write after the new pod has begun', async (t) => {
  const handover = [write('old', 0), write('new', 2000)];
  t.same(findTwoWriters(handover), []);
  t.same(findTwoWriters([...handover, write('old', 1000, { acknowledgedAt: 9000 })]), [], 'a delayed answer');
  t.same(findTwoWriters([...handover, write('old', 5010)]), [
    'two writers: old acknowledged 1 writes in the 3.0 s after new began',
  ]);

  const earlyPostmaster = [write('old', 0), write('old', 1000), write('new', 2000, { writerStartedAt: 500 })];
  t.match(findTwoWriters(earlyPostmaster), [/^two writers: old/]);
});

t.test('an acknowledged write must be stored, and an unacknowledged write may be', async (t) => {
  const writes = [write('old', 0), write('new', 1)];
  t.same(findLostWrites(writes, ['old-0', 'new-1', 'new-2']), []);
  t.same(findLostWrites(writes, ['new-1']), ['lost 1 of 2 acknowledged writes, of old']);
});

t.test('an outage that lasts to the end of the round counts', async (t) => {
  t.equal(longestGapMs([write('old', 0), write('old', 990)], 500, 8000), 7000);
});

t.test('each result that is worse than on Kubernetes is a finding', async (t) => {
  const kubernetes: Outcome = {
    title: 'round',
    writes: 9,
    harms: [],
    newPods: 0,
    restarts: 0,
    brokenConnections: ['through a'],
    outageMs: { 'through a': 5000 },
    toleranceMs: 1000,
  };
  const compare = (fields: Partial<Outcome>) => findWorseThanKubernetes({ ...kubernetes, ...fields }, kubernetes);
  t.same(compare({ outageMs: { 'through a': 6000 } }), []);
  t.match(compare({ outageMs: { 'through a': 6100 } }), [/^no write through a for 6.1 s/]);
  t.match(compare({ brokenConnections: ['through b'] }), [/^the kept connection through b broke/]);
  t.match(compare({ newPods: 1, restarts: 1 }), [/^1 new pods/, /^1 restarts/]);
});

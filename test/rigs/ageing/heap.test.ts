import { join } from 'node:path';
import { PassThrough } from 'node:stream';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { writeHeapSnapshot } from 'node:v8';
import t from 'tap';
import { takeCensusFrom } from './heap.ts';
import { type CensusAfterRound, findLeaks, intervalsToJudge } from './leaks.ts';

const planted = { inField: [] as object[] };

async function keepsEveryEvent(stream: PassThrough): Promise<object[]> {
  const events: object[] = [];
  for await (const event of stream) events.push(event);
  return events;
}

async function keepsLastEvent(stream: PassThrough): Promise<object | undefined> {
  let last: object | undefined;
  for await (const event of stream) last = event;
  return last;
}

async function isLeftWaiting(stream: PassThrough): Promise<void> {
  for await (const _ of stream) break;
}

const streams: PassThrough[] = [];

function start(loop: (stream: PassThrough) => Promise<unknown>): PassThrough {
  const stream = new PassThrough({ objectMode: true });
  streams.push(stream);
  void loop(stream);
  return stream;
}

t.test('planted leaks are found in real snapshots, and named after their field or their function', async (t) => {
  const file = join(t.testdir(), 'heap.json');
  const leaking = start(keepsEveryEvent);
  const sound = Array.from({ length: 10 }, () => start(keepsLastEvent));

  const history: CensusAfterRound[] = [];
  for (let round = 0; round <= intervalsToJudge; round++) {
    for (let i = 0; i < 10; i++) {
      planted.inField.push({});
      leaking.write({});
      start(isLeftWaiting);
    }
    // By chance, each of these loops has a slightly larger last event at each census.
    for (const stream of sound) stream.write(Array.from({ length: round + 1 }, () => ({})));
    await nextTurn();
    history.push({ round, census: takeCensusFrom(writeHeapSnapshot(file)) });
  }

  // The history grows too, and so do the parts of the streams that are left open.
  const owners = findLeaks(history).map((leak) => leak.split(':')[0]);
  t.same(owners.filter((owner) => /inField|keeps|isLeftWaiting/.test(owner)).toSorted(), [
    'calls of isLeftWaiting()',
    'keepsEveryEvent()',
    'planted.inField',
  ]);
});

t.test('timers that are left running are found, and cleared ones are not', async (t) => {
  const file = join(t.testdir(), 'heap.json');
  const leaksOfTimers = (end: (timer: NodeJS.Timeout) => void): string[] => {
    const history: CensusAfterRound[] = [];
    for (let round = 0; round <= intervalsToJudge; round++) {
      // As the deadlines of watches, each has a duration of its own.
      for (let i = 0; i < 20; i++) end(setTimeout(() => {}, 1_800_000 + 20 * round + i).unref());
      history.push({ round, census: takeCensusFrom(writeHeapSnapshot(file)) });
    }
    return findLeaks(history).filter((leak) => /timerList|_idle/.test(leak));
  };

  t.same(leaksOfTimers(clearTimeout), []);
  t.not(leaksOfTimers(() => {}).length, 0);
});

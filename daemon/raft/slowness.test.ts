import t from 'tap';
import { Slowness } from './slowness.ts';

const electionTimeout = 1000;

/** Has member 2 speak for a while, with pauses of so many milliseconds; returns when that was over. */
function speak(slowness: Slowness, pause: number, from = 0): number {
  let now = from;
  for (let word = 0; word < 20; word++) {
    now += pause;
    slowness.heard(2, now);
  }
  return now;
}

t.test('members that speak as they should, or nearly, change nothing', async (t) => {
  const slowness = new Slowness(electionTimeout);
  t.equal(slowness.stretch(0), 1);
  t.equal(slowness.stretch(speak(slowness, 100)), 1);
  const other = new Slowness(electionTimeout);
  t.equal(other.stretch(speak(other, 450)), 1);
});

t.test('those that pause are given more time, until they have been quick for a while', async (t) => {
  const slowness = new Slowness(electionTimeout);
  const now = speak(slowness, 2000);
  const given = slowness.stretch(now);
  t.ok(given * electionTimeout > 2 * 2000, 'well beyond their pauses');
  const later = speak(slowness, 9000, now);
  t.ok(slowness.stretch(later) > given);
  t.ok(slowness.stretch(speak(slowness, 10_000_000, later)) <= 10, 'there is a limit');
});

t.test('a pause is forgotten in time', async (t) => {
  const slowness = new Slowness(electionTimeout);
  let now = speak(slowness, 2000);
  for (let round = 0; round < 60; round++) now = speak(slowness, 100, now);
  t.equal(slowness.stretch(now), 1);
});

t.test('one pause alone says nothing, however many members were silent', async (t) => {
  const slowness = new Slowness(electionTimeout);
  const now = speak(slowness, 100);
  for (const member of [2, 3]) slowness.heard(member, now);
  for (const member of [2, 3]) slowness.heard(member, now + 3000 + member);
  t.equal(slowness.stretch(now + 3100), 1);
  slowness.heard(2, now + 5000);
  t.ok(slowness.stretch(now + 5000) > 1, 'the second one does');
});

t.test('who was cut off, or had nothing to say, was not slow', async (t) => {
  const slowness = new Slowness(electionTimeout);
  const now = speak(slowness, 100);
  slowness.forget(2);
  slowness.heard(2, now + 60_000);
  t.equal(slowness.stretch(now + 60_000), 1);
  slowness.forget();
  slowness.heard(2, now + 120_000);
  t.equal(slowness.stretch(now + 120_000), 1);
});

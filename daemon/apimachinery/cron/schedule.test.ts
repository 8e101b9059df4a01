import { readFileSync } from 'node:fs';
import t from 'tap';
import { parseBackupSchedule, parseSchedule, ScheduleError } from './parse-schedule.ts';
import { formatTimeIn } from './time-zone.ts';

/** Written by test/rigs/differential/cron/record.go. */
const recording = process.argv[2] ?? new URL('../../../test/rigs/differential/cron/answers.jsonl', import.meta.url);

/** The error, or the seconds from `start` to the first run and between the next ones. */
type Answer = string | number[];

function answerTo(text: string, start: number): Answer {
  try {
    const schedule = parseSchedule(text, 'UTC');
    const gaps: number[] = [];
    for (let time = start; gaps.length < 4;) {
      const next = schedule.next(time, start);
      if (next === undefined) break;
      if (schedule.latest(next, start) !== next) return `latest() misses ${next}`;
      if (time > start && schedule.latest(next - 1, start) !== time) return `latest() misses ${time}`;
      gaps.push((next - time) / 1000);
      time = next;
    }
    return gaps;
  } catch (error) {
    if (error instanceof ScheduleError) return error.message;
    throw error;
  }
}

/** Balsa explains a bad duration in its own words. */
const comparable = (answer: Answer): string => String(answer).replace(/^(failed to parse duration [^:]*):.*/, '$1');

t.test('errors and times are those of robfig/cron', async (t) => {
  const lines = readFileSync(recording, 'utf8').trim().split('\n');
  const differences = lines.flatMap((line) => {
    const [text, start, expected] = JSON.parse(line);
    const actual = answerTo(text, start * 1000);
    return comparable(actual) === comparable(expected) ? [] : [`${line}: ${actual}`];
  });
  t.ok(lines.length >= 1000);
  t.same(differences, []);
});

t.test('a DST change at midnight or by half an hour, where robfig/cron can go wrong, loses no run', async (t) => {
  for (const [text, zone, after, expected] of [
    ['0 12 * * *', 'Australia/Lord_Howe', '2024-10-05T12:00:00Z', '2024-10-06T12:00:00+11:00'],
    ['0 12 * * sat', 'America/Santiago', '2024-09-07T20:00:00Z', '2024-09-14T12:00:00-03:00'],
    ['0 12 * * sun', 'America/Santiago', '2024-09-07T20:00:00Z', '2024-09-08T12:00:00-03:00'],
  ]) {
    t.equal(formatTimeIn(zone, parseSchedule(text, zone).next(Date.parse(after), 0)), expected);
  }
});

t.test('a stored schedule with an abbreviation for its zone still runs', async (t) => {
  const next = (zone) => new Date(parseSchedule(`TZ=${zone} 0 12 * * *`).next(Date.parse('2025-07-01'), 0)).toJSON();
  t.equal(next('PST'), '2025-07-01T19:00:00.000Z');
  t.equal(next('EST'), '2025-07-01T17:00:00.000Z');
  t.throws(() => next('XYT'), /XYT/);
});

t.test("a backup's time that the clock change skips comes right after the change", async (t) => {
  for (const [text, ...times] of [
    ['TZ=Europe/Berlin 0 2 * * *', '2027-03-27T01:00Z', '2027-03-28T01:00Z', '2027-03-29T00:00Z'],
    ['TZ=Europe/Berlin 30 2 * * 0', '2027-03-21T01:30Z', '2027-03-28T01:00Z', '2027-04-04T00:30Z'],
    ['TZ=Europe/Berlin 30 1,3 * * *', '2027-03-28T00:30Z', '2027-03-28T01:30Z', '2027-03-28T23:30Z'],
    ['TZ=America/Santiago @daily', '2027-09-04T04:00Z', '2027-09-05T04:00Z', '2027-09-06T03:00Z'],
  ]) {
    const schedule = parseBackupSchedule(text);
    const [first, second, third] = times.map(Date.parse);
    t.same([schedule.next(first, 0), schedule.next(second, 0)], [second, third], text);
    t.same([schedule.latest(third - 1, 0), schedule.latest(second - 1, 0)], [second, first], text);
  }
});

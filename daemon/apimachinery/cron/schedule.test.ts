import { readFileSync } from 'node:fs';
import t from 'tap';
import { parseSchedule, ScheduleError } from './parse-schedule.ts';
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

import t from 'tap';
import { readServerClock, serverTime } from './server-clock.ts';

const answerWith = (date?: string): void => readServerClock({ date });

const ahead = (ms: number): string => new Date(Date.now() + ms).toUTCString();
const offsetMinutes = (): number => Math.round(serverTime(0) / 60_000);

t.test("the last response with a date gives the server's time", async (t) => {
  t.equal(serverTime(7), 7);
  answerWith(ahead(3_600_000));
  t.equal(offsetMinutes(), 60);
  for (const date of [undefined, 'soon']) answerWith(date);
  t.equal(offsetMinutes(), 60);
  answerWith(ahead(-600_000));
  t.equal(offsetMinutes(), -10);
  answerWith(ahead(2000));
  t.equal(serverTime(7), 7, "a difference within the header's precision is none");
});

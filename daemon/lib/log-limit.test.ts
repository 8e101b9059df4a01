import { pino } from 'pino';
import t from 'tap';
import { maxLineBytes, shortenLine } from './log-length.ts';
import { limitRepeats } from './log-limit.ts';
import { ManualClock } from './testing/manual-clock.ts';

function limited() {
  const clock = new ManualClock();
  const lines: Record<string, unknown>[] = [];
  const write = limitRepeats((line) => lines.push(JSON.parse(line)), clock);
  const root = pino({ base: undefined, formatters: { level: (level) => ({ level }) } }, { write });
  return { clock, lines, root, logger: root.child({ component: 'kubelet' }) };
}

t.test('a warning that repeats is counted, and hides no other object or error', async (t) => {
  const { clock, lines, logger } = limited();
  for (let failures = 0; failures < 1000; failures++)
    logger.warn({ pod: 'a', failures, err: new Error('x') }, 'failed');
  t.equal(lines.length, 5);
  logger.warn({ pod: 'b', err: new Error('x') }, 'failed');
  logger.warn({ pod: 'a', err: new Error('y') }, 'failed');
  t.equal(lines.length, 7);
  clock.advance(60_000);
  t.match(lines.slice(7), [{ level: 'warn', msg: 'failed', pod: 'a', failures: 999, suppressed: 995 }]);
  t.equal(clock.pending, 0);
  logger.warn({ pod: 'a', err: new Error('x') }, 'failed');
  clock.advance(60_000);
  t.equal(lines.length, 9, 'the next minute starts afresh');
});

t.test('one message about many objects hides no other message', async (t) => {
  const { lines, logger } = limited();
  for (let pod = 0; pod < 1000; pod++) logger.error({ pod: `p${pod}` }, 'failed');
  logger.error('another');
  t.equal(lines.length, 31);
  t.equal(lines.at(-1)?.['msg'], 'another');
});

t.test('messages that all differ are limited too, and hide no other component', async (t) => {
  const { clock, lines, logger, root } = limited();
  for (let count = 0; count < 1000; count++) logger.warn(`failure ${count}`);
  root.child({ component: 'proxy' }).warn('failure 0');
  clock.advance(60_000);
  t.match(lines.slice(200), [{ component: 'proxy' }, { msg: 'failure 999', suppressed: 800 }]);
  t.equal(lines.length, 202);
});

t.test('other levels are not limited', async (t) => {
  const { lines, logger } = limited();
  for (let count = 0; count < 300; count++) for (const level of ['info', 'fatal'] as const) logger[level]('again');
  t.equal(lines.length, 600);
});

t.test('a long line is shortened, and stays JSON with its message', async (t) => {
  const long = `first${'\u0001'.repeat(100_000)}last`;
  for (const quoted of [long, { message: long }, { [long]: 1 }, ['first', ...Array(9000).fill('€'), 'last']]) {
    const line = shortenLine(`${JSON.stringify({ level: 'warn', quoted, msg: 'refused' })}\n`);
    t.ok(Buffer.byteLength(line) <= maxLineBytes, `${Buffer.byteLength(line)} bytes`);
    t.match(line, /^{"level":"warn".*first.* characters left out.*last.*\n$/);
    t.equal(JSON.parse(line).msg, 'refused');
  }
});

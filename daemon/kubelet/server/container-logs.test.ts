import { appendFileSync, mkdtempSync, renameSync, rmSync, utimesSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { gzipSync } from 'node:zlib';
import * as fc from 'fast-check';
import t from 'tap';
import { HollowRuntime } from '../hollow/hollow-runtime.ts';
import { mayStillWrite, parseLogOptions, readContainerLog } from './container-logs.ts';
import { parseLogLine, readLogTail } from './cri-log.ts';

const root = t.testdir();
const file = (text: string): string => {
  const path = join(mkdtempSync(join(root, 'container-')), '0.log');
  writeFileSync(path, text);
  return path;
};
const line = (text: string, second = 0, tag = 'F', stream = 'stdout') =>
  `2026-01-01T00:00:${String(second).padStart(2, '0')}.123456789Z ${stream} ${tag} ${text}\n`;
const ended = async () => false;

const chunksOf = (path: string, query: string, isRunning = ended) =>
  readContainerLog(path, parseLogOptions(new URLSearchParams(query)), isRunning, new AbortController().signal);
const read = async (...args: Parameters<typeof chunksOf>) => String(await buffer(chunksOf(...args)));

t.test('lines of the format, and others', async (t) => {
  const parsed = parseLogLine(Buffer.from(line('two words').trimEnd()));
  t.match(parsed, { stream: 'stdout', partial: false });
  t.equal(parsed?.text.toString(), 'two words');
  t.equal(parseLogLine(Buffer.from('2026-01-01T00:00:00Z stderr P'))?.text.length, 0);
  for (const text of ['', 'junk', 'a b c d']) t.equal(parseLogLine(Buffer.from(text)), undefined);
});

t.test('options', async (t) => {
  const path = file([1, 2, 3, 4, 5].map((n) => line(`l${n}`, n)).join(''));
  t.equal(await read(path, ''), 'l1\nl2\nl3\nl4\nl5\n');
  t.equal(await read(path, 'tailLines=2'), 'l4\nl5\n');
  t.equal(await read(path, 'tailLines=0'), '');
  t.equal(await read(path, 'limitBytes=4'), 'l1\nl');
  t.equal(await read(path, 'timestamps=true&tailLines=1'), '2026-01-01T00:00:05.123456789Z l5\n');
  t.equal(await read(path, 'sinceTime=2026-01-01T00:00:04Z'), 'l4\nl5\n');
  t.throws(() => parseLogOptions(new URLSearchParams('tailLines=-1')), /must be greater than or equal to 0/);
  t.throws(() => parseLogOptions(new URLSearchParams('sinceSeconds=x')), /sinceSeconds/);
});

t.test('timestamps are in UTC and have one width, so that lines sort by time', async (t) => {
  const written = ['00:00:01Z', '00:00:01.5Z', '02:00:01.52+02:00'];
  const path = file(written.map((time) => `2026-01-01T${time} stdout F text\n`).join(''));

  t.strictSame((await read(path, 'timestamps=true')).trimEnd().split('\n'), [
    '2026-01-01T00:00:01.000000000Z text',
    '2026-01-01T00:00:01.500000000Z text',
    '2026-01-01T00:00:01.520000000Z text',
  ]);
});

t.test('pieces of a line are joined; streams are told apart', async (t) => {
  const path = file(line('one ', 1, 'P') + line('err', 1, 'F', 'stderr') + line('whole', 1));
  t.equal(await read(path, 'stream=Stdout'), 'one whole\n');
  t.equal(await read(path, 'stream=Stderr'), 'err\n');
});

t.test('any tail is the end of the whole', async (t) => {
  await fc.assert(
    fc.property(
      fc.array(fc.string({ maxLength: 9 }).map((s) => s.replaceAll('\n', ''))),
      fc.nat(12),
      async (texts, count) => {
        const path = file(texts.map((text) => line(text)).join(''));
        const whole = texts.map((text) => `${text}\n`);
        t.equal(await read(path, `tailLines=${count}`), whole.slice(count === 0 ? texts.length : -count).join(''));
      },
    ),
    { numRuns: 50 },
  );
  const path = file(line('x'.repeat(200_000)) + line('last'));
  t.equal(await read(path, 'tailLines=1'), 'last\n', 'also where lines are longer than a block');
  t.equal(await read(file(''), 'tailLines=5'), '');
  t.equal(await readLogTail(file(line('first') + line('last')), 80, 7), 't\nlast\n');
});

t.test('a tail has as many lines as asked for while the container writes', async (t) => {
  const path = file(`${line('one') + line('two')}${line('half').slice(0, 40)}`);
  t.equal(await read(path, 'tailLines=1'), 'two\n', 'a line that is half written is not one of them');
  const growing = file(line('one') + line('two'));
  const chunks: string[] = [];
  for await (const chunk of chunksOf(growing, 'tailLines=1'))
    if (chunks.push(chunk.toString()) < 5) appendFileSync(growing, line('later'));
  t.same(chunks, ['two\n']);
});

t.test('following goes on after a rotation and stops with the container', async (t) => {
  const path = file(line('before'));
  let looks = 0;
  const isRunning = async (): Promise<boolean> => {
    looks++;
    if (looks === 1) {
      renameSync(path, `${path}.old`);
      writeFileSync(path, line('after'));
    }
    if (looks === 3) appendFileSync(path, line('last'));
    return looks < 4;
  };
  t.equal(await read(path, 'follow=true', isRunning), 'before\nafter\nlast\n');
});

const rotated = (path: string, index: number): string => `${path}.20260101-00000${index}`;

/** A log of these files, oldest first. As after rotations, all but the last two are compressed. */
function rotatedLog(...texts: string[]): string {
  const path = file(texts.at(-1) ?? '');
  for (const [index, text] of texts.slice(0, -1).entries())
    if (index < texts.length - 2) writeFileSync(`${rotated(path, index)}.gz`, gzipSync(text));
    else writeFileSync(rotated(path, index), text);
  return path;
}

t.test('the rotated files and the current one are one log', async (t) => {
  const files = [[1, 2], [3, 4], [5, 6], []].map((numbers) => numbers.map((n) => line(`l${n}`, n)).join(''));
  const path = rotatedLog(...files);
  const whole = [1, 2, 3, 4, 5, 6].map((n) => `l${n}\n`);
  t.equal(await read(path, ''), whole.join(''));
  for (let count = 0; count <= 7; count++)
    for (const follow of count === 3 ? [false, true] : [false])
      t.equal(await read(path, `tailLines=${count}&follow=${follow}`), whole.slice(Math.max(0, 6 - count)).join(''));
  t.equal(await read(path, 'sinceTime=2026-01-01T00:00:04Z'), 'l4\nl5\nl6\n');
  t.equal(await read(path, 'limitBytes=7'), 'l1\nl2\nl');
  t.equal(await readLogTail(path, 3, 100), 'l4\nl5\nl6\n', 'for kept logs and termination messages');

  writeFileSync(join(path, '../1.log'), line('the next run'));
  t.equal(await read(join(path, '../1.log'), ''), 'the next run\n', 'another run has its own files');
});

t.test('a line goes on in the next file, unless a full disk has cut it off', async (t) => {
  t.equal(await read(rotatedLog(line('one ', 1, 'P'), line('whole')), ''), 'one whole\n');
  t.equal(await read(rotatedLog(line('a') + line('torn').slice(0, 20), line('b')), ''), 'a\nb\n');
});

t.test('what an interrupted rotation or compression leaves is read once', async (t) => {
  const path = rotatedLog(line('a'), line('b'), line('c'), '');
  writeFileSync(rotated(path, 0), line('a'));
  writeFileSync(`${rotated(path, 2)}.tmp`, 'half');
  rmSync(path);
  t.equal(await read(path, ''), 'a\nb\nc\n');
  t.equal(await readLogTail(path, 1, 100), 'c\n');
  await t.rejects(read(join(path, '../9.log'), ''), { code: 'ENOENT' });
});

t.test('a damaged file says so, and hides no other', async (t) => {
  const path = rotatedLog('', line('b'), line('c'));
  writeFileSync(`${rotated(path, 0)}.gz`, 'no gzip');
  t.match(await read(path, ''), /^balsad cannot read the rest of 0\.log\.20260101-000000\.gz: .+\nb\nc\n$/);
});

t.test('a file that is older than --since is not read', async (t) => {
  const path = rotatedLog(line('unread', 59), line('b', 59));
  utimesSync(rotated(path, 0), 0, new Date('2026-01-01T00:00:00Z'));
  t.equal(await read(path, 'sinceTime=2026-01-01T00:00:30Z'), 'b\n');
});

t.test('a follower that is several rotations behind gets each line that is on the disk once', async (t) => {
  for (const isPruned of [false, true]) {
    const path = file(line('a'));
    let text = '';
    for await (const chunk of chunksOf(path, 'follow=true')) {
      text += chunk;
      if (text !== 'a\n') continue;
      appendFileSync(path, line('b'));
      rmSync(path);
      if (!isPruned) writeFileSync(`${rotated(path, 0)}.gz`, gzipSync(line('a') + line('b')));
      writeFileSync(rotated(path, 1), line('c'));
      writeFileSync(path, line('d'));
    }
    t.equal(text, 'a\nb\nc\nd\n');
  }
});

t.test('a runtime that restarts does not end a followed log, and a container that is gone does', async (t) => {
  t.equal(await mayStillWrite({ containerStatus: () => Promise.reject(new Error('connection refused')) }, 'a'), true);
  t.equal(await mayStillWrite(new HollowRuntime({ images: [] }), 'gone'), false);
});

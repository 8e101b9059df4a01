import { readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { heapBytes } from '../../lib/heap-size.ts';
import { createLogger } from '../../lib/logger.ts';
import { metrics } from '../../lib/metrics/metrics.ts';
import { AuditFile, noRotation } from './audit-file.ts';

const logger = createLogger('test', 'silent');
const lines = Array.from({ length: 25 }, (_, index) => `${String(index).padStart(9)}\n`);

async function writeAll(directory, rotation) {
  const file = new AuditFile(join(directory, 'audit.log'), { ...noRotation, ...rotation }, logger);
  for (const line of lines) file.write(line);
  await file.close();
  return readdirSync(directory).sort();
}

t.test('rotation loses no line, splits none, and counts what the file already holds', async (t) => {
  const directory = t.testdir({ 'audit.log': 'from before\n' });
  const names = await writeAll(directory, { maxBytes: 50 });
  const texts = names.map((name) => readFileSync(join(directory, name), 'utf8'));
  t.equal(texts.join(''), `from before\n${lines.join('')}`);
  t.same(
    texts.map((text) => text.length),
    [42, 50, 50, 50, 50, 20],
  );
  t.match(names[0], /^audit-\d{4}-\d\d-\d\dT\d\d-\d\d-\d\d\.\d{3}\.log$/);
  t.equal(statSync(join(directory, 'audit.log')).mode & 0o777, 0o600);
});

t.test('without a size nothing is rotated', async (t) => {
  t.same(await writeAll(t.testdir(), {}), ['audit.log']);
});

t.test('backups go by number and by age, and no other file does', async (t) => {
  const others = ['audit-2020-01-01T00-00-00.000.log.gz', 'audit-notes.log', 'other-2020-01-01T00-00-00.000.log'];
  const directory = t.testdir(Object.fromEntries(others.map((name) => [name, 'keep'])));
  const own = (names) => names.filter((name) => !others.includes(name));

  const names = await writeAll(directory, { maxBytes: 50, maxBackups: 2 });
  const kept = own(names).map((name) => readFileSync(join(directory, name), 'utf8'));
  t.equal(kept.join(''), lines.slice(10).join(''), 'the newest two, and the log');

  writeFileSync(join(directory, 'audit-2020-01-01T00-00-00.000.log'), 'old');
  t.same(await writeAll(directory, { maxAgeMs: 86_400_000 }), names);
  t.equal(names.length, 6);
});

t.test('what waits for a stalled disk is bounded', async (t) => {
  const file = new AuditFile('/dev/null', noRotation, logger);
  const lost = async () => (await metrics.getSingleMetric('apiserver_audit_error_total').get()).values[0]?.value ?? 0;
  const before = await lost();
  // No write ends during this loop.
  const line = 'x'.repeat(2 ** 20);
  const fitting = Math.floor(heapBytes / 8 / line.length) + 1;
  for (let count = 0; count < fitting + 5; count++) file.write(line);
  t.equal((await lost()) - before, 5);
  await file.close();
});

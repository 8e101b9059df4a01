import { randomBytes } from 'node:crypto';
import { setImmediate as nextTurn } from 'node:timers/promises';
import t from 'tap';
import { coalesce, freeChunk, freeCoalesced } from './bulk-chunks.ts';

const canFree = 'transfer' in ArrayBuffer.prototype;

t.test('the chunks of one turn become one, without waiting for more', async (t) => {
  const parts = [randomBytes(16_384), Buffer.from('pooled'), randomBytes(16_384)];
  const whole = Buffer.concat(parts);
  const stream = coalesce();
  for (const part of parts) stream.write(part);
  await nextTurn();
  const chunk = stream.read();
  t.ok(whole.equals(chunk));
  freeCoalesced(chunk);
  t.same([parts[0]!.length, chunk.length], canFree ? [0, 0] : [16_384, whole.length]);
});

t.test('memory that others may use is not freed', async (t) => {
  const shared = randomBytes(16_384);
  freeChunk(shared.subarray(1));
  freeCoalesced(shared);
  t.equal(shared.length, 16_384);
});

for (const writesPerTurn of [1, 1000])
  t.test(`a stalled reader stops a writer of ${writesPerTurn} chunks a turn, and loses nothing`, async (t) => {
    const source = randomBytes(2 << 20);
    const stream = coalesce();
    let sent = 0;
    for (let writes = 1; sent < source.length && !stream.writableNeedDrain; writes++) {
      stream.write(source.subarray(sent, sent + 8192));
      sent += 8192;
      if (writes % writesPerTurn === 0) await nextTurn();
    }
    t.ok(sent < 1 << 20);
    stream.end(source.subarray(sent));
    t.ok(source.equals(Buffer.concat(await stream.toArray())));
  });

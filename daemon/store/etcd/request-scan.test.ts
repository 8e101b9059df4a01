import * as fc from 'fast-check';
import t from 'tap';
import { MessageBatch } from '../../../proto/generated/raft/messages.ts';
import { fromWire } from '../../raft/wire-message.ts';
import { encodeRange, encodeTxn } from '../etcd-messages.ts';
import type { RequestOp } from '../store.ts';
import { isSerializableRange, txnReads } from './request-scan.ts';

const bytes = fc.uint8Array({ minLength: 1, maxLength: 20 }).map((array) => Buffer.from(array));
const leaf: fc.Arbitrary<RequestOp> = fc.oneof(
  fc.record({ range: fc.record({ key: bytes, serializable: fc.boolean() }) }),
  fc.record({ put: fc.record({ key: bytes, value: bytes }) }),
  fc.record({ deleteRange: fc.record({ key: bytes }) }),
);
const ops = fc.array(leaf, { maxLength: 4 });

t.test('what is said of a request without decoding it is so', async (t) => {
  await fc.assert(
    fc.property(ops, ops, (success, failure) => {
      const all = [...success, ...failure];
      const ranges = all.flatMap((op) => ('range' in op ? [op.range] : []));
      const relaxed = all.length > 0 && ranges.every(({ serializable }) => serializable);
      const expected = ranges.length < all.length ? undefined : relaxed ? 'serializable' : 'linearizable';
      return txnReads(encodeTxn({ compare: [], success, failure })) === expected;
    }),
  );
  await fc.assert(
    fc.property(bytes, fc.boolean(), fc.nat(), (key, serializable, revision) => {
      return isSerializableRange(encodeRange({ key, serializable, revision })) === serializable;
    }),
  );
  t.pass('for every request');
});

t.test('whatever arrives at a socket, decoding ends', async (t) => {
  const decoders = [
    txnReads,
    isSerializableRange,
    (input: Uint8Array) => MessageBatch.decode(input).messages.map(fromWire),
  ];
  let refused = 0;
  await fc.assert(
    fc.property(fc.uint8Array({ maxLength: 200 }), (input) => {
      for (const decode of decoders) {
        try {
          decode(input);
        } catch (error) {
          if (!(error instanceof Error)) throw error;
          refused++;
        }
      }
    }),
    { numRuns: 3000 },
  );
  t.ok(refused > 0, `${refused} were refused`);
});

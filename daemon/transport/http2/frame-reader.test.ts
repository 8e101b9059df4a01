import * as fc from 'fast-check';
import t from 'tap';
import { FrameReader } from './frame-reader.ts';
import { frameHeaderBytes, frameType, preface } from './frames.ts';

function frame(type: number, stream: number, payload: Uint8Array): Buffer {
  const header = Buffer.alloc(frameHeaderBytes);
  header.writeUIntBE(payload.length, 0, 3);
  header[3] = type;
  header.writeUInt32BE(stream, 5);
  return Buffer.concat([header, payload]);
}

t.test('frames are the same however the bytes arrive', async (t) => {
  const payloads = fc.array(fc.uint8Array({ maxLength: 40 }));
  const sizes = fc.array(fc.integer({ min: 1, max: 70 }), { minLength: 1 });
  const property = fc.property(payloads, sizes, (sent, steps) => {
    const frames = sent.map((payload) => frame(frameType.data, 1, payload));
    const bytes = Buffer.concat([preface, frame(frameType.settings, 0, new Uint8Array()), ...frames]);
    const received: Buffer[] = [];
    const reader = new FrameReader('server', (type, _flags, stream, payload) => {
      if (type === frameType.data) received.push(frame(type, stream, payload));
      return true;
    });
    for (let at = 0, step = 0; at < bytes.length; step++) {
      const end = at + steps[step % steps.length]!;
      reader.read(bytes.subarray(at, end));
      at = end;
    }
    return Buffer.concat(received).equals(Buffer.concat(frames));
  });
  await t.resolves(fc.assert(property, { numRuns: 2000 }));
});

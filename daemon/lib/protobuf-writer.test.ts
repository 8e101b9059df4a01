import t from 'tap';
import { writeMessage } from './protobuf-writer.ts';

t.test('a message holds nothing of another', async (t) => {
  const hello = () => Buffer.from(writeMessage((writer) => writer.string('hello'))).toString('latin1');
  const first = writeMessage((writer) => writer.uint32(1).uint32(2));
  t.equal(hello(), '\x05hello');
  t.strictSame([...first], [1, 2], 'what was written before stays as it was');
  t.throws(
    () =>
      writeMessage((writer) => {
        writer.fork().string('half');
        throw new Error('no more');
      }),
    /no more/,
  );
  t.equal(hello(), '\x05hello', 'after one that failed');
  t.equal(writeMessage((writer) => writer.bytes(new Uint8Array(300_000))).length, 300_003);
  t.equal(hello(), '\x05hello', 'after a long one');
});

import { EventEmitter } from 'node:events';
import t from 'tap';
import { writeReply } from './write-reply.ts';

t.test('a wait for a slow caller ends either way, and leaves no listener', async (t) => {
  const call = Object.assign(new EventEmitter(), { cancelled: false, write: () => false });
  for (const event of ['drain', 'cancelled']) {
    const written = writeReply(call, {});
    t.ok(call.emit(event));
    await written;
    t.same(call.eventNames(), []);
  }
});

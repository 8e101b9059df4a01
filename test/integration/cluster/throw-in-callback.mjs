// Loaded into balsad with --import. After SIGUSR2, a timer and a listener throw where nothing catches it.
import dgram from 'node:dgram';
import { isMainThread } from 'node:worker_threads';

let armed = false;
if (isMainThread)
  process.on('SIGUSR2', () => {
    armed = true;
    setTimeout(() => {
      throw new Error('nobody owns this timer');
    });
  });

// The DNS server's listener for a query then reads a property of a peer that is not there.
const { emit } = dgram.Socket.prototype;
dgram.Socket.prototype.emit = function (event, ...args) {
  if (event !== 'message' || !armed) return emit.call(this, event, ...args);
  armed = false;
  return emit.call(this, event, args[0], undefined);
};

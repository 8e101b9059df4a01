// Loaded into balsad with --import. After SIGUSR2, a timer and a listener throw where nothing catches it.
import dgram from 'node:dgram';
import { readFileSync } from 'node:fs';
import { isMainThread } from 'node:worker_threads';

/** If this file names a source below `daemon/`, only the timer throws, with a stack from that source. */
const sourceFile = new URL(import.meta.url).searchParams.get('source');

let armed = false;
if (isMainThread)
  process.on('SIGUSR2', () => {
    const source = readFileSync(sourceFile, 'utf8');
    armed = source === '';
    setTimeout(() => {
      const error = new Error(source === '' ? 'nobody owns this timer' : `thrown in ${source}`);
      if (source !== '') error.stack = `${error}\n    at callback (/balsa/daemon/${source}:1:1)`;
      throw error;
    });
  });

// The DNS server's listener for a query then reads a property of a peer that is not there.
const { emit } = dgram.Socket.prototype;
dgram.Socket.prototype.emit = function (event, ...args) {
  if (event !== 'message' || !armed) return emit.call(this, event, ...args);
  armed = false;
  return emit.call(this, event, args[0], undefined);
};

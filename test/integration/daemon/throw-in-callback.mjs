// Loaded into balsad with --import. After SIGUSR2, a timer and a listener throw where nothing catches it.

import { readFileSync } from 'node:fs';
import http from 'node:http';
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

// The proxy's health server then reads a property of a request that is not there.
const { emit } = http.Server.prototype;
http.Server.prototype.emit = function (event, ...args) {
  if (event !== 'request' || !armed || this.address()?.port !== 10256) return emit.call(this, event, ...args);
  armed = false;
  args[0].destroy();
  return emit.call(this, event, undefined, args[1]);
};

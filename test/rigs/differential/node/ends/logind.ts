import { once } from 'node:events';
import { mkdirSync, writeFileSync } from 'node:fs';
import { createServer, type Socket } from 'node:net';
import { join } from 'node:path';
import type { Scope } from '../../../../bench/common/clean-up.ts';

// A system bus with nothing on it but as much of logind as a kubelet asks for. It cannot shut anything down.
// test/stacks/graceful-shutdown.test.ts has the real one.

type Value = readonly ['s' | 'o' | 'g', string] | readonly ['u' | 'b' | 't', number];
type Body = readonly (Value | readonly ['v', Value])[];

const messageTypes = { reply: 2, signal: 4 };
const fields = { path: 1, interface: 2, member: 3, replySerial: 5, sender: 7, signature: 8 };
const fixedHeaderBytes = 16;

/** Bytes in D-Bus's little-endian wire format. */
class Writer {
  readonly bytes: number[] = [];

  align(size: number): void {
    while (this.bytes.length % size !== 0) this.bytes.push(0);
  }

  write([type, value]: Body[number]): void {
    if (type === 'v') {
      this.write(['g', value[0]]);
      this.write(value);
    } else if (typeof value === 'string') {
      if (type === 'g') this.bytes.push(value.length);
      else this.write(['u', value.length]);
      this.bytes.push(...Buffer.from(value), 0);
    } else {
      const size = type === 't' ? 8 : 4;
      const number = Buffer.alloc(8);
      number.writeBigUInt64LE(BigInt(value));
      this.align(size);
      this.bytes.push(...number.subarray(0, size));
    }
  }
}

function message(type: number, header: readonly (readonly [number, Value])[], values: Body): Buffer {
  const body = new Writer();
  for (const value of values) body.write(value);
  const signature =
    values.length === 0 ? [] : [[fields.signature, ['g', values.map(([one]) => one).join('')]] as const];
  const head = new Writer();
  head.bytes.push('l'.charCodeAt(0), type, 1, 1);
  for (const number of [body.bytes.length, 1, 0]) head.write(['u', number]);
  for (const [code, value] of [...header, ...signature, [fields.sender, ['s', 'org.freedesktop.DBus']] as const]) {
    head.align(8);
    head.bytes.push(code);
    head.write(['v', value]);
  }
  const fieldBytes = head.bytes.length - fixedHeaderBytes;
  head.align(8);
  const result = Buffer.from([...head.bytes, ...body.bytes]);
  result.writeUInt32LE(fieldBytes, 12);
  return result;
}

const signal = (path: string, name: string, member: string, body: Body): Buffer =>
  message(
    messageTypes.signal,
    [
      [fields.path, ['o', path]],
      [fields.interface, ['s', name]],
      [fields.member, ['s', member]],
    ],
    body,
  );

const authenticationAnswers: Readonly<Record<string, string>> = {
  AUTH: 'REJECTED EXTERNAL',
  'AUTH EXTERNAL': 'DATA',
  NEGOTIATE_UNIX_FD: 'AGREE_UNIX_FD',
};

/** Accepts whoever connects, and then passes each of its messages to `onCall`. */
function serve(socket: Socket, onCall: (call: Buffer) => void): void {
  let input = Buffer.alloc(0);
  let isAuthenticated = false;
  socket.on('data', (chunk: Buffer) => {
    input = Buffer.concat([input, chunk]);
    while (!isAuthenticated && input.includes('\r\n')) {
      const line = input.subarray(0, input.indexOf('\r\n')).toString();
      input = input.subarray(line.length + 2);
      isAuthenticated = line === 'BEGIN';
      if (!isAuthenticated)
        socket.write(`${authenticationAnswers[line.replace('\0', '')] ?? `OK ${'1'.repeat(32)}`}\r\n`);
    }
    while (isAuthenticated && input.length >= fixedHeaderBytes) {
      const length = fixedHeaderBytes + Math.ceil(input.readUInt32LE(12) / 8) * 8 + input.readUInt32LE(4);
      if (input.length < length) return;
      onCall(input.subarray(0, length));
      input = input.subarray(length);
    }
  });
}

/** Starts the bus for the programs that this process starts from now on. Returns how to announce a shutdown. */
export async function startLogind(scope: Scope, directory: string): Promise<() => boolean> {
  const listeners = new Set<Socket>();
  let isPreparing = false;
  const answers = (): Record<string, Body> => ({
    Hello: [['s', ':1.1']],
    // Long enough, so that neither kubelet writes a configuration for logind.
    InhibitDelayMaxUSec: [['v', ['t', 86_400e6]]],
    PreparingForShutdown: [['v', ['b', Number(isPreparing)]]],
    // Upstream takes this number for a descriptor, and closes it.
    Inhibit: [['u', 2 ** 30]],
  });
  const server = createServer((socket) => {
    scope.teardown(() => void socket.destroy());
    socket.on('error', () => socket.destroy()).on('close', () => listeners.delete(socket));
    serve(socket, (call) => {
      const names = (word: string): boolean => call.includes(`${word}\0`);
      const [, body = []] = Object.entries(answers()).find(([word]) => names(word)) ?? [];
      socket.write(message(messageTypes.reply, [[fields.replySerial, ['u', call.readUInt32LE(8)]]], body));
      if (names('AddMatch') || names('BecomeMonitor')) listeners.add(socket);
      if (names('BecomeMonitor'))
        socket.write(signal('/org/freedesktop/DBus', 'org.freedesktop.DBus', 'NameLost', [['s', ':1.1']]));
    });
  });
  const path = join(directory, 'bus');
  await once(server.listen(path), 'listening');
  // Node.js cannot pass the descriptor that the real program waits for.
  const bin = join(directory, 'bin');
  mkdirSync(bin);
  writeFileSync(join(bin, 'systemd-inhibit'), '#!/bin/sh\nshift 4\nexec "$@"\n', { mode: 0o755 });
  const { PATH } = process.env;
  Object.assign(process.env, { PATH: `${bin}:${PATH}`, DBUS_SYSTEM_BUS_ADDRESS: `unix:path=${path}` });
  scope.teardown(() => {
    server.close();
    process.env['PATH'] = PATH;
  });
  /** False: no kubelet listens yet. */
  return () => {
    isPreparing = listeners.size > 0;
    for (const socket of listeners)
      socket.write(
        signal('/org/freedesktop/login1', 'org.freedesktop.login1.Manager', 'PrepareForShutdown', [['b', 1]]),
      );
    return isPreparing;
  };
}

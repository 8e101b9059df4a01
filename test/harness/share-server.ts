// A FUSE server on descriptor 3, in which every name is an empty directory. The parent sends `true` to freeze it and `false` to thaw it.
// Frozen, it reads requests and withholds the replies, which on most kernels makes their callers outlast SIGKILL.
import { read, writeSync } from 'node:fs';
import { constants } from 'node:os';

const device = 3;
const opcodes = { lookup: 1, forget: 2, getattr: 3, statfs: 17, init: 26, interrupt: 36, batchForget: 42 };
const inodes = new Map<string, number>();
let withheld: Buffer[] | undefined;

/** A struct of `size` bytes with 32-bit values by offset. */
function struct(size: number, values: Record<number, number> = {}): Buffer {
  const bytes = Buffer.alloc(size);
  for (const [offset, value] of Object.entries(values)) bytes.writeInt32LE(value, Number(offset));
  return bytes;
}

const attributes = (inode: number): Buffer => struct(88, { 0: inode, 60: 0o40755, 64: 2 });

/** No reply lets the kernel cache anything. */
const bodies: Record<number, (inode: number, name: string) => Buffer[]> = {
  [opcodes.init]: () => [struct(64, { 0: 7, 4: 31 })],
  [opcodes.statfs]: () => [struct(80, { 0: 1000, 40: 4096, 48: 4096 })],
  [opcodes.getattr]: (inode) => [struct(16), attributes(inode)],
  [opcodes.lookup]: (parent, name) => {
    const inode = inodes.get(`${parent}/${name}`) ?? inodes.size + 2;
    inodes.set(`${parent}/${name}`, inode);
    return [struct(40, { 0: inode }), attributes(inode)];
  },
};

function answer(request: Buffer): void {
  const opcode = request.readUInt32LE(4);
  if ([opcodes.forget, opcodes.batchForget, opcodes.interrupt].includes(opcode)) return;
  const parts = bodies[opcode]?.(request.readUInt32LE(16), request.toString('latin1', 40));
  const body = Buffer.concat(parts ?? []);
  const header = struct(8, { 0: 16 + body.length, 4: parts ? 0 : -constants.errno.ENOSYS });
  const reply = Buffer.concat([header, request.subarray(8, 16), body]);
  if (withheld === undefined) writeSync(device, reply);
  else withheld.push(reply);
}

const end = (): void => void process.kill(process.pid, 'SIGKILL');
const buffer = Buffer.alloc(1 << 20);
function serve(): void {
  read(device, buffer, (error, length) => {
    if (error !== null) return end();
    answer(buffer.subarray(0, length));
    serve();
  });
}

process.on('disconnect', end).on('uncaughtException', end);
process.on('message', (isFrozen) => {
  if (!isFrozen) for (const reply of withheld ?? []) writeSync(device, reply);
  withheld = isFrozen ? (withheld ?? []) : undefined;
  process.send?.(isFrozen);
});
serve();

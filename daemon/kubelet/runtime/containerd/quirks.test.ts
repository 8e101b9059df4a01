import { execFileSync } from 'node:child_process';
import { closeSync, constants, mkdirSync, openSync, readSync, writeFileSync, writeSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { unreadStdinDiscarder } from './quirks.ts';

/** Beyond the kernel's largest. */
const endedPid = 2 ** 22 + 1;
const cases = [
  { name: 'an ended command', pid: endedPid, left: '' },
  { name: 'a command that has only just ended', pid: endedPid, polls: 1 },
  { name: 'a running command', pid: process.pid },
  { name: 'a command that has not started' },
  { name: 'a command whose child has its output', pid: endedPid, hasOutput: true },
];

for (const { name, pid, polls = 3, hasOutput, left = 'input' } of cases)
  t.test(`the input of ${name}`, async (t) => {
    const root = t.testdir();
    const io = join(root, 'state/io.containerd.grpc.v1.cri/containers/c/io/1');
    const bundle = join(root, 'state/io.containerd.runtime.v2.task/k8s.io/c');
    for (const path of [io, bundle]) mkdirSync(path, { recursive: true });
    execFileSync('mkfifo', ['e-stdin', 'e-stdout'], { cwd: io });
    if (pid !== undefined) writeFileSync(join(bundle, 'e.pid'), String(pid));
    const hold = (fifo: string): number => {
      const descriptor = openSync(join(io, fifo), constants.O_RDWR);
      t.teardown(() => closeSync(descriptor));
      return descriptor;
    };
    if (hasOutput) hold('e-stdout');
    const stdin = hold('e-stdin');
    writeSync(stdin, 'input');
    const discard = unreadStdinDiscarder(join(root, 'containerd.sock'), 'c');
    for (let poll = 0; poll < polls; poll++) await discard();
    writeSync(stdin, '.');
    const bytes = Buffer.alloc(16);
    t.equal(bytes.toString('utf8', 0, readSync(stdin, bytes)), `${left}.`);
  });

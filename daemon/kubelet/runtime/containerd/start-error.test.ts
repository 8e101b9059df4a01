import t from 'tap';
import { containerdStartError } from './start-error.ts';

const told = (output: string) =>
  containerdStartError(new Error(`containerd did not start: log ends with: loading\n${output}`), '/d/root').message;

t.test('a damaged database is named, with the directory to move away', async (t) => {
  const outputs = [
    'panic: invalid freelist page: 0\n\ngoroutine 33 [running]:\ngo.etcd.io/bbolt.(*freelist).read(0x2)',
    'containerd: could not load required differ due plugin init error: walking: invalid database',
    'level=fatal msg="Failed to run CRI service" error="failed to recover state: failed to reserve sandbox name"',
    'level=error msg="Status failed" error="invalid UUID length: 7"',
  ];
  for (const output of outputs) t.match(told(output), /^[^\n]*seems damaged.*Stop balsad, move \/d\/root away[^\n]*$/);
});

t.test('other failures do not ask to move anything', async (t) => {
  t.equal(told('containerd: address in use\n'), 'containerd did not start: address in use');
  t.match(told('containerd: failed to create fsnotify watcher'), /inotify/);
  t.notMatch(told('error="failed to recover state: no space left on device"'), /Move/);
});

t.test("a pod's text in the log is no sign of damage", async (t) => {
  const entry = 'time="now" level=error msg="CreateContainer failed" error="open /invalid database"';
  t.equal(told(`${entry}\ncontainerd: address in use`), 'containerd did not start: address in use');
  const cutEntry = new Error('containerd did not start: log ends with: en /invalid database"');
  t.equal(containerdStartError(cutEntry, '/d/root'), cutEntry);
});

t.test('a database that is cut short is named, whatever containerd has printed', async (t) => {
  const whole = Buffer.alloc(4 * 4096);
  whole.writeUInt32LE(4096, 24);
  whole.writeBigUInt64LE(4n, 56);
  const rootWith = (content: Buffer) => ({ 'io.containerd.metadata.v1.bolt': { 'meta.db': content } });
  const roots = t.testdir({ whole: rootWith(whole), cut: rootWith(whole.subarray(0, 9000)) });
  const crash = new Error('containerd did not start: log ends with: runtime.goexit()');
  t.equal(containerdStartError(crash, `${roots}/whole`), crash);
  t.match(containerdStartError(crash, `${roots}/cut`).message, /meta\.db is cut short.*Stop balsad, move/);
});

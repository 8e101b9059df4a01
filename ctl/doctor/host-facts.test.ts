import { chmodSync, readdirSync } from 'node:fs';
import t from 'tap';
import { measureSync } from './host-facts.ts';

const nobody = 65534;

t.test('the measurement of a disk leaves no file', async (t) => {
  const directory = t.testdir();
  t.equal(measureSync(directory, 2)?.length, 2);
  t.same(readdirSync(directory), []);
});

t.test('a data directory that is closed to the user is a finding, not an error', async (t) => {
  const directory = t.testdir();
  const isRoot = process.getuid?.() === 0;
  chmodSync(directory, 0);
  if (isRoot) process.seteuid?.(nobody);
  let times: unknown;
  try {
    times = measureSync(directory, 2);
  } finally {
    if (isRoot) process.seteuid?.(0);
    chmodSync(directory, 0o700);
  }
  t.equal(times, undefined);
});

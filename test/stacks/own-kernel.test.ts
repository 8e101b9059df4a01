// Runs tests under user-mode Linux, for the features that a host's kernel may lack. Arguments select rows by name.
import t from 'tap';
import { spawnTest } from '../harness/child-test.ts';
import { fetched } from '../harness/fetched-programs.ts';

const runs: Record<string, readonly string[]> = {
  tour: ['--systemd', 'test/integration/installation/tour.test.ts'],
  'backup-freeze': ['--systemd', 'test/integration/storage/database-backups.test.ts'],
  'volume-view': ['--systemd', 'test/integration/storage/volume-view.test.ts'],
  'test-runner': ['--systemd', 'scripts/test/runner.test.ts'],
  ipvs: ['test/integration/network/lab/ipvs-guest.ts'],
  wireguard: ['test/stacks/wireguard.test.ts'],
};

// A machine can download nothing.
fetched.postgresql();
fetched.sqlite();

// The first run builds the kernel.
const timeout = 7_200_000;
t.setTimeout(timeout);
const inUml = [process.execPath, '--import=tsx', 'test/harness/machines/run-in-uml.ts'];
const names = process.argv.length > 2 ? process.argv.slice(2) : Object.keys(runs);
for (const name of names) spawnTest(t, name, [...inUml, ...runs[name]!], { timeout });

import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import t, { type Test } from 'tap';
import { conntrackSettings, memorySettings, replaceKernelDefaults } from './kernel-defaults.ts';

const closeWait = 'net/netfilter/nf_conntrack_tcp_timeout_close_wait';
const max = 'net/netfilter/nf_conntrack_max';
const buckets = 'net/netfilter/nf_conntrack_buckets';
const overcommit = 'vm/overcommit_memory';
const host = { 'net/core/netdev_max_backlog': 1000 };
const defaults = { [closeWait]: 60, [max]: 65_536, [buckets]: 16_384, [overcommit]: 0 };

/** Returns the values of a /proc/sys afterwards, on eight cores. */
function replaced(t: Test, values: Record<string, number>, warnings: string[] = []) {
  const root = t.testdir();
  for (const [name, value] of Object.entries(values)) {
    mkdirSync(dirname(join(root, name)), { recursive: true });
    writeFileSync(join(root, name), `${value}\n`);
  }
  const logger = { warn: (_fields: object, message: string) => warnings.push(message) };
  replaceKernelDefaults([...conntrackSettings(8), ...memorySettings], logger as never, root);
  return Object.fromEntries(Object.keys(values).map((name) => [name, Number(readFileSync(join(root, name), 'utf8'))]));
}

t.test("the kernel's defaults are replaced, and a missing sysctl is logged", async (t) => {
  const warnings: string[] = [];
  const expected = { ...host, [closeWait]: 3600, [max]: 262_144, [buckets]: 65_536, [overcommit]: 1 };
  t.strictSame(replaced(t, { ...host, ...defaults }, warnings), expected);
  t.match(warnings[0], 'net.netfilter.nf_conntrack_tcp_be_liberal to 1');
});

t.test("the administrator's values stay", async (t) => {
  const chosen = { ...host, [closeWait]: 30, [max]: 0, [buckets]: 1_000_000, [overcommit]: 2 };
  t.strictSame(replaced(t, chosen), chosen);
});

t.test('a node in a container changes only its network namespace', async (t) => {
  t.strictSame(replaced(t, defaults), { ...defaults, [closeWait]: 3600 });
});

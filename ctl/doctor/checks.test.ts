import t from 'tap';
import { systemdBusProblem } from '../../daemon/kubelet/node/host-probes.ts';
import { printFindings } from '../commands/doctor.ts';
import { checks, examine } from './checks.ts';
import { type HostFacts, pluginNames, programNames } from './host-facts.ts';

const ca = { file: 'ca.crt', validFrom: new Date('2026-01-01'), validTo: new Date('2036-01-01'), isOwn: true };
const healthy: HostFacts = {
  root: true,
  nodeVersion: '26.15.1',
  kernel: '6.1.0-30-amd64',
  hostname: 'edge-1',
  memoryBytes: 4 * 1024 ** 3,
  probes: { nftables: undefined, veth: undefined, bridge: undefined, vxlan: undefined, overlay: undefined },
  cgroups: { version: 2, controllers: new Set(['cpuset', 'cpu', 'io', 'memory', 'pids']) },
  systemdBus: { problem: undefined },
  hasDefaultRoute: true,
  now: new Date('2027-01-01'),
  clockSynchronized: true,
  node: { cas: [ca], lastAddress: '10.0.0.5', address: '10.0.0.5' },
  dataDirectory: '/var/lib',
  diskFreeBytes: 40 * 1024 ** 3,
  syncMs: Array.from({ length: 100 }, (_, i) => 0.5 + i / 100),
  balsadRuns: false,
  ports: [
    { option: 'apiPort', port: 6443, problem: undefined },
    { option: 'kubeletPort', port: 10250, problem: undefined },
  ],
  programs: new Set(programNames),
  storeAddon: undefined,
  cniBinDir: '/usr/lib/cni',
  cniPlugins: new Set(pluginNames),
};

const without = (set: ReadonlySet<string>, ...names: string[]): ReadonlySet<string> =>
  new Set([...set].filter((name) => !names.includes(name)));

t.test('a host that has everything', async (t) => {
  const findings = examine(healthy);
  t.equal(findings.length, checks.length);
  for (const finding of findings) t.match(finding, { verdict: 'ok', advice: '' }, finding.check);
});

/** A change to the healthy host, the one check that notices, and what it says. */
const cases: readonly [name: string, change: Partial<HostFacts>, check: string, verdict: string, says: RegExp][] = [
  ['not root', { root: false }, 'user', 'warning', /root/],
  ['an old Node', { nodeVersion: '24.16.0' }, 'node.js', 'failure', /Node.js 26/],
  ['an old kernel', { kernel: '5.4.0-200-generic' }, 'kernel', 'warning', /5\.10/],
  ['little memory', { memoryBytes: 256 * 1024 ** 2 }, 'memory', 'failure', /512 MiB/],
  ['rather little memory', { memoryBytes: 600 * 1024 ** 2 }, 'memory', 'warning', /1 GiB/],
  ['no cgroups', { cgroups: { version: undefined, controllers: new Set() } }, 'cgroups', 'failure', /mount cgroup2/],
  [
    'no memory controller',
    { cgroups: { version: 1, controllers: new Set(['cpu', 'pids']) } },
    'cgroups',
    'failure',
    /cgroup_enable=memory/,
  ],
  [
    'no overlayfs',
    { probes: { ...healthy.probes, overlay: 'unknown filesystem type' } },
    'overlay',
    'failure',
    /modprobe/,
  ],
  ['no nftables', { probes: { ...healthy.probes, nftables: 'not supported' } }, 'nftables', 'failure', /nf_tables/],
  [
    'no inotify instance left',
    { probes: { ...healthy.probes, inotify: 'EMFILE' } },
    'inotify',
    'failure',
    /max_user_instances/,
  ],
  ['no veth', { probes: { ...healthy.probes, veth: 'Unknown device type' } }, 'veth', 'failure', /modprobe veth/],
  ['no bridge', { probes: { ...healthy.probes, bridge: 'Unknown device type' } }, 'bridge', 'warning', /modprobe/],
  ['no VXLAN', { probes: { ...healthy.probes, vxlan: 'Unknown device type' } }, 'vxlan', 'warning', /modprobe/],
  ['a host name no node may have', { hostname: 'My_Host' }, 'host name', 'warning', /--node-name/],
  ['no default route', { hasDefaultRoute: false }, 'route', 'warning', /--node-ip/],
  ['a clock that runs free', { clockSynchronized: false }, 'clock', 'warning', /timesyncd/],
  [
    'a port that is taken',
    { ports: [{ option: 'apiPort', port: 6443, problem: 'EADDRINUSE' }] },
    'ports',
    'failure',
    /--api-port or BALSA_API_PORT/,
  ],
  ['a full disk', { diskFreeBytes: 1024 ** 2 }, 'disk space', 'failure', /--data-dir/],
  ['a rather full disk', { diskFreeBytes: 2 * 1024 ** 3 }, 'disk space', 'warning', /5 GiB/],
  [
    'a slow disk',
    { syncMs: [...Array(98).fill(1), 40, 45] },
    'disk speed',
    'warning',
    /this does not matter on agents/,
  ],
  ['a read-only disk', { syncMs: undefined }, 'disk speed', 'failure', /--data-dir/],
  [
    'no containerd',
    { programs: without(healthy.programs, 'containerd') },
    'containerd',
    'failure',
    /install containerd/,
  ],
  ['no runc', { programs: without(healthy.programs, 'runc') }, 'runc', 'failure', /install runc/],
  ['no rsync', { programs: without(healthy.programs, 'rsync') }, 'rsync', 'warning', /install rsync/],
  ['no restic', { programs: without(healthy.programs, 'restic') }, 'restic', 'warning', /install restic/],
  ['no rclone', { programs: without(healthy.programs, 'rclone') }, 'rclone', 'warning', /rclone/],
  ['no xfsprogs', { programs: without(healthy.programs, 'mkfs.xfs') }, 'mkfs.xfs', 'warning', /xfsprogs/],
  ['no HAProxy', { programs: without(healthy.programs, 'haproxy') }, 'haproxy', 'warning', /haproxy/],
  ['no ptp plug-in', { cniPlugins: without(healthy.cniPlugins, 'ptp') }, 'CNI plug-ins', 'failure', /--cni-bin-dir/],
  ['no RocksDB', { storeAddon: 'librocksdb.so.9: cannot open' }, 'RocksDB', 'failure', /RocksDB library/],
  [
    'a clock in 1970',
    { now: new Date(0), node: { ...healthy.node, cas: [] } },
    'clock',
    'failure',
    /waits for the clock/,
  ],
  ['an expired CA', { now: new Date('2037-01-01') }, 'CA', 'failure', /restart balsad/],
  ['a CA from the future', { now: new Date('2025-06-01') }, 'CA', 'failure', /restart balsad/],
  [
    "the user's own CA has expired",
    { now: new Date('2037-01-01'), node: { ...healthy.node, cas: [{ ...ca, isOwn: false }] } },
    'CA',
    'failure',
    /replace it/,
  ],
  ['a new address', { node: { ...healthy.node, address: '10.0.0.6' } }, 'address', 'warning', /--join 10\.0\.0\.6/],
];

for (const [name, change, check, verdict, says] of cases)
  t.test(name, async (t) => {
    const noticed = examine({ ...healthy, ...change }).filter((finding) => finding.verdict !== 'ok');
    t.match(noticed, [{ check, verdict, advice: says }]);
    t.equal(noticed.length, 1);
    t.notMatch(noticed[0]?.advice, /apt|--clean/);
  });

t.test('D-Bus is needed only where systemd manages the cgroups', async (t) => {
  const finding = (systemdBus: HostFacts['systemdBus']) =>
    examine({ ...healthy, systemdBus }).find(({ check }) => check === 'D-Bus');
  t.match(finding(undefined), { verdict: 'ok', found: /not needed/ });
  process.env['DBUS_SYSTEM_BUS_ADDRESS'] = `unix:path=${t.testdir()}/no-bus`;
  t.teardown(() => delete process.env['DBUS_SYSTEM_BUS_ADDRESS']);
  t.match(finding({ problem: await systemdBusProblem() }), { verdict: 'failure', advice: /install dbus/ });
});

t.test('a daemon that runs here may hold its ports', async (t) => {
  const ports = [{ option: 'apiPort', port: 6443, problem: 'EADDRINUSE' }];
  const found = examine({ ...healthy, ports, balsadRuns: true }).find((finding) => finding.check === 'ports');
  t.equal(found?.verdict, 'ok');
});

t.test('as people read it', async (t) => {
  const findings = examine({ ...healthy, hasDefaultRoute: false });
  const text = printFindings(findings, false);
  t.match(text, /^OK {7}kernel {19}6\.1\.0-30-amd64$/m);
  t.match(text, /^warning {2}route {20}no default route\n {34}-> name this node's address yourself/m);
  t.match(text, new RegExp(`\nOK: ${checks.length - 1}, warnings: 1, failures: 0\n$`));
  t.match(printFindings(findings, true), '\x1b[33mwarning\x1b[39m');
});

import t from 'tap';

import { findContainerCgroup, unifiedUsage } from './cgroup-usage.ts';

const files = {
  'cpu.stat': `usage_usec 2500000
user_usec 2000000
system_usec 500000
nr_periods 40
nr_throttled 4
throttled_usec 300000
`,
  'cpu.weight': '39\n',
  'cpu.max': '50000 100000\n',
  'memory.current': '10485760\n',
  'memory.stat': 'anon 4194304\nfile 5242880\nfile_mapped 4096\ninactive_file 1048576\npgfault 77\npgmajfault 7\n',
  'memory.max': 'max\n',
  'memory.events': 'low 0\nhigh 0\nmax 3\noom 1\noom_kill 1\n',
  'pids.current': '5\n',
  'io.stat': '254:0 rbytes=4096 wbytes=8192 rios=1 wios=2 dbytes=0 dios=0\n',
};

t.test('reads the files of cgroup v2', async (t) => {
  t.match(await unifiedUsage(t.testdir(files)), {
    cpuSeconds: 2.5,
    userSeconds: 2,
    systemSeconds: 0.5,
    periods: 40,
    throttledPeriods: 4,
    throttledSeconds: 0.3,
    cpuShares: 998,
    cpuPeriodMicros: 100_000,
    cpuQuotaMicros: 50_000,
    memoryBytes: 10_485_760,
    workingSetBytes: 9_437_184,
    rssBytes: 4_194_304,
    cacheBytes: 5_242_880,
    memoryLimitBytes: 0,
    memoryFailures: 3,
    majorPageFaults: 7,
    processes: 5,
    devices: new Map([['254:0', { readBytes: 4096, writtenBytes: 8192, reads: 1, writes: 2 }]]),
  });
});

t.test('the root has fewer files, and what is missing is nothing', async (t) => {
  const usage = await unifiedUsage(t.testdir({ 'memory.stat': files['memory.stat'] }));
  t.match(usage, { memoryBytes: 9_437_184, cpuSeconds: 0, cpuQuotaMicros: 0, processes: 0 });
});

t.test("a container's cgroup is systemd's scope under runc, and below it under crun", async (t) => {
  const processes = { 'cgroup.procs': '7\n' };
  const pod = `../../..${t.testdir({ 'cri-1.scope': processes, 'cri-2.scope': { container: { ...processes } } })}`;
  const host = { systemd: true, cgroup2: true };
  t.equal(await findContainerCgroup(pod, '1', host), `${pod}/cri-1.scope`);
  t.equal(await findContainerCgroup(pod, '2', host), `${pod}/cri-2.scope/container`);
});

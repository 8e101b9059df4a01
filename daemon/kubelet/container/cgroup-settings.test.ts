import t from 'tap';
import { cgroup1Settings, cgroup2Settings, cpuWeight, sliceProperties } from './cgroup-settings.ts';

const written = (settings: typeof cgroup1Settings, resources: Parameters<typeof sliceProperties>[0]): object =>
  Object.fromEntries(settings.map(({ file, value }) => [file, value(resources)]));
const limited = {
  cpuShares: 1024n,
  cpuQuota: 50_000n,
  cpuPeriod: 100_000n,
  memoryLimitInBytes: 64n << 20n,
  pidsLimit: 50n,
  swapBytes: 0n,
};
const unlimited = { cpuShares: 2n, cpuQuota: 0n, cpuPeriod: 100_000n, memoryLimitInBytes: 0n };

t.test('a CPU weighs 100, and the ends of both ranges meet', async (t) => {
  const weights: [bigint, bigint][] = [
    [0n, 1n],
    [2n, 1n],
    [102n, 17n],
    [1024n, 100n],
    [262_144n, 10_000n],
  ];
  for (const [shares, weight] of weights) t.equal(cpuWeight(shares), weight, `${shares} shares`);
});

t.test('the same resources in the words of cgroup v1, v2 and systemd', async (t) => {
  t.same(written(cgroup1Settings, limited), {
    'cpu.shares': '1024',
    'cpu.cfs_quota_us': '50000',
    'memory.limit_in_bytes': '67108864',
    'pids.max': '50',
  });
  t.same(written(cgroup2Settings, limited), {
    'cpu.weight': '100',
    'cpu.max': '50000 100000',
    'memory.max': '67108864',
    'memory.swap.max': '0',
    'pids.max': '50',
  });
  t.same(sliceProperties(limited), {
    CPUWeight: 100n,
    CPUQuotaPerSecUSec: 500_000n,
    MemoryMax: 67_108_864n,
    MemorySwapMax: 0n,
    TasksMax: 50n,
  });
});

t.test('a limit that is no more is taken away', async (t) => {
  t.match(written(cgroup1Settings, unlimited), {
    'cpu.cfs_quota_us': '-1',
    'memory.limit_in_bytes': '-1',
    'pids.max': 'max',
  });
  t.match(written(cgroup2Settings, unlimited), { 'cpu.max': 'max 100000', 'memory.max': 'max', 'pids.max': 'max' });
  t.match(sliceProperties(unlimited), {
    CPUQuotaPerSecUSec: 2n ** 64n - 1n,
    MemoryMax: 2n ** 64n - 1n,
    TasksMax: 2n ** 64n - 1n,
  });
});

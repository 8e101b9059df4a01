import t from 'tap';
import type { CgroupResources } from '../container/cgroup-settings.ts';
import { QosTiers } from '../container/qos-tiers.ts';
import { settingsOf } from '../testing/settings.ts';
import { allocate } from './allocatable.ts';

const GI = 2 ** 30;
const machine = { cpus: 4, memoryBytes: 8 * GI, diskBytes: 100 * GI, pids: 30_000, hugepages: {} };
const allocated = (...flags: string[]) => allocate(machine, 110, settingsOf(...flags));

t.test('by default only the eviction thresholds are kept, and pods have no limit', async (t) => {
  const { allocatable, budget } = allocated();
  t.strictSame(allocatable, { cpu: '4', pods: '110', memory: '8286208Ki', 'ephemeral-storage': String(90 * GI) });
  t.strictSame(budget, { milliCpus: 4000, memoryBytes: 0, pids: 0 });
});

t.test('both reservations and the hard thresholds count, soft ones do not', async (t) => {
  const { capacity, allocatable, budget } = allocated(
    '--system-reserved=cpu=500m,memory=1Gi,ephemeral-storage=10Gi,pid=1000',
    '--kube-reserved=cpu=1,memory=1Gi',
    '--eviction-hard=memory.available<25%',
    '--eviction-soft=nodefs.available<50%',
    '--eviction-soft-grace-period=nodefs.available=1m',
  );
  t.match(capacity, { cpu: '4', memory: '8388608Ki', 'ephemeral-storage': String(100 * GI) });
  t.strictSame(allocatable, { cpu: '2500m', pods: '110', memory: '4194304Ki', 'ephemeral-storage': String(90 * GI) });
  t.strictSame(budget, { milliCpus: 2500, memoryBytes: 6 * GI, pids: 29_000 });
});

t.test('a reservation that leaves nothing is refused', async (t) => {
  for (const [name, amount] of Object.entries({ cpu: '4', memory: '8100Mi', 'ephemeral-storage': '95Gi', pid: '30k' }))
    t.throws(
      () => allocated(`--kube-reserved=${name}=${amount}`),
      new RegExp(`no ${name} is left.*lower --system-reserved`),
    );
});

t.test('a limit that the kernel refuses is reported, and tried again until it holds', async (t) => {
  let isBusy = true;
  const [held, warnings]: [CgroupResources[], string[]] = [[], []];
  const set = async (_: readonly string[], resources: CgroupResources, options?: { strict: boolean }) => {
    if (options?.strict && isBusy) throw new Error('EBUSY');
    if (options?.strict) held.push(resources);
  };
  const events = { node: (_: string, reason: string) => warnings.push(reason) };
  const tiers = new QosTiers({ milliCpus: 1000, memoryBytes: GI, pids: 7 }, { set } as never, events as never);
  await tiers.update();
  isBusy = false;
  await tiers.update([]);
  await tiers.update([]);
  t.strictSame(warnings, ['FailedNodeAllocatableEnforcement']);
  t.same(
    held.map((one) => [one.cpuShares, one.memoryLimitInBytes, one.pidsLimit]),
    [[1024n, BigInt(GI), 7n]],
  );
});

t.test('huge pages are not memory that pods can request', async (t) => {
  const { allocatable } = allocate({ ...machine, hugepages: { 'hugepages-2Mi': '2048Ki' } }, 110, settingsOf());
  t.match(allocatable, { memory: '8284160Ki', 'hugepages-2Mi': '2048Ki' });
});

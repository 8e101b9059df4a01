// What each system costs on one machine with the stack. Every process that is not an application counts.
import { readFileSync } from 'node:fs';
import { setTimeout as delay } from 'node:timers/promises';
import { figure, printComparison, printHeader, printRow } from '../../bench/common/markdown.ts';
import { commandOf, cpuSeconds, procFile, proportionalMebibytes } from '../../bench/common/processes.ts';
import type { SystemdHost } from '../../harness/machines/systemd-host.ts';
import { withDescendants } from '../../harness/processes.ts';
import { log } from '../program.ts';
import type { Stack } from './stack.ts';

const restMs = 180_000;
const windowMs = 600_000;
const memorySamples = 20;
const perDay = 86_400_000 / windowMs;

/** These run in pods, but are parts of a cluster. */
const systemPods = ['pause', 'coredns', 'traefik'];
/** It stands for the kernel's NFS client. */
const standIn = 'nfs-client';

const hostOf = ({ site }: Stack) => site.hosts[0] as SystemdHost;

function systemProcesses(stack: Stack): number[] {
  const all = withDescendants([hostOf(stack).pid]);
  const shims = all.filter((pid) => commandOf(pid) === 'containerd-shim');
  const inPods = new Set(withDescendants(shims).filter((pid) => !shims.includes(pid)));
  return all.filter((pid) => (inPods.has(pid) ? systemPods.includes(commandOf(pid)!) : commandOf(pid) !== standIn));
}

type Sums = Map<string, number>;

function sumByCommand(stack: Stack, read: (pid: number) => number): Sums {
  const sums: Sums = new Map();
  for (const pid of systemProcesses(stack)) {
    const command = commandOf(pid)?.replace('node-MainThread', 'balsad');
    if (command !== undefined) sums.set(command, (sums.get(command) ?? 0) + read(pid));
  }
  return sums;
}

const total = (sums: Sums): number => [...sums.values()].reduce((sum, value) => sum + value, 0);
const minus = (after: Sums, before: Sums): Sums =>
  new Map([...after].map(([name, value]) => [name, value - (before.get(name) ?? 0)]));

const writtenMegabytes = (pid: number): number =>
  Number(/^write_bytes: (\d+)/m.exec(procFile(pid, 'io') ?? '')?.[1] ?? 0) / 1e6;

/** With the journal of ext4, and with what the idle applications write. */
async function diskMegabytes(stack: Stack): Promise<number> {
  const device = await hostOf(stack).sh('sync -f /; findmnt -no MAJ:MIN /');
  return (Number(readFileSync(`/sys/dev/block/${device}/stat`, 'utf8').trim().split(/\s+/)[6]) * 512) / 1e6;
}

function cgroupOf(pid: number): string {
  const text = procFile(pid, 'cgroup') ?? '';
  const inV1 = /:(?:cpu,)?cpuacct:(.*)/.exec(text)?.[1];
  return inV1 === undefined ? `/sys/fs/cgroup${/^0::(.*)/m.exec(text)?.[1]}` : `/sys/fs/cgroup/cpuacct${inV1}`;
}

function cgroupCpuSeconds(path: string): number {
  if (path.includes('/cpuacct/')) return Number(readFileSync(`${path}/cpuacct.usage`, 'utf8')) / 1e9;
  return Number(/^usage_usec (\d+)/.exec(readFileSync(`${path}/cpu.stat`, 'utf8'))![1]) / 1e6;
}

/** The whole machine without the applications' containers. The command of an exec probe runs in such a container. */
function systemCpuSeconds(stack: Stack): number {
  const { pid, namespace } = hostOf(stack);
  const system = systemProcesses(stack);
  const others = withDescendants([pid]).filter((one) => !system.includes(one));
  const standIns = others.filter((one) => commandOf(one) === standIn);
  const containers = new Set(others.map(cgroupOf).filter((path) => /kubepods.*[0-9a-f]{64}/.test(path)));

  const [machine] = cgroupOf(pid).split(namespace.name);
  const parts = [...[...containers].map(cgroupCpuSeconds), ...standIns.map(cpuSeconds)];
  return parts.reduce((rest, seconds) => rest - seconds, cgroupCpuSeconds(`${machine}${namespace.name}`));
}

async function measureIdle(stack: Stack) {
  const read = async () => ({
    cpu: sumByCommand(stack, cpuSeconds),
    allCpu: systemCpuSeconds(stack),
    written: sumByCommand(stack, writtenMegabytes),
    disk: await diskMegabytes(stack),
  });
  const before = await read();
  const memory: Sums = new Map();
  for (let sample = 0; sample < memorySamples; sample++) {
    await delay(windowMs / memorySamples);
    for (const [name, value] of sumByCommand(stack, proportionalMebibytes))
      memory.set(name, (memory.get(name) ?? 0) + value / memorySamples);
  }
  const after = await read();
  const cpu = minus(after.cpu, before.cpu);
  const written = minus(after.written, before.written);

  printHeader([
    `${stack.site.options.name}, by process`,
    'count',
    'MiB',
    'CPU s, with ended children',
    'MB written a day',
  ]);
  for (const [name, count] of sumByCommand(stack, () => 1)) {
    const values = [memory.get(name), cpu.get(name), written.get(name)! * perDay];
    printRow([name, `${count}`, ...values.map((value) => figure(value || 0))]);
  }
  return new Map([
    ['memory, MiB', total(memory)],
    ['CPU seconds in ten idle minutes', after.allCpu - before.allCpu],
    ['MB written a day', total(written) * perDay],
    ['the same with the applications and the journal of ext4', (after.disk - before.disk) * perDay],
  ]);
}

async function secondsFromPowerOn(stack: Stack): Promise<number> {
  const began = performance.now();
  stack.startClients();
  await Promise.all([hostOf(stack).powerOn(), stack.awaitAnswers()]);
  const seconds = (performance.now() - began) / 1000;
  const order = stack.watched.map(({ application, client }) => `${application.name} ${client.failures.length}`);
  log(`${stack.site.options.name} answers ${figure(seconds)} s after power-on; failed tries: ${order.join(', ')}`);
  await stack.settle();
  stack.stopClients();
  await hostOf(stack).cutPower();
  return seconds;
}

export async function printFigures(stacks: readonly Stack[]): Promise<void> {
  for (const stack of stacks) stack.stopClients();
  await delay(restMs);
  const costs = await Promise.all(stacks.map(measureIdle));

  // One machine at a time, so that each has both cores.
  for (const stack of stacks) await hostOf(stack).cutPower();
  const boots: number[][] = stacks.map(() => []);
  for (let turn = 0; turn < 3; turn++)
    for (const [index, stack] of stacks.entries()) boots[index]!.push(await secondsFromPowerOn(stack));
  for (const [index, seconds] of boots.entries())
    costs[index]!.set(
      'seconds from power-on until every application answers, median of 3',
      seconds.sort((a, b) => a - b)[1]!,
    );

  printComparison(['one machine', 'Balsa', 'Kubernetes'], costs[0], costs[1]);
}

// One node with real containers: Balsa's start and idle cost, then its agent beside the kubelet and kube-proxy.
//
// The idle cost is that of 30 s, after 30 s of rest. The pods' time runs from creating a Deployment of small, probed
// web servers until all are Ready. The idle cost with pods covers only 20 s, and varies much between runs.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { removePodCgroup } from '../../daemon/kubelet/container/cgroups.ts';
import { hasCgroup2, usesSystemdCgroups } from '../../daemon/kubelet/runtime/containerd/config.ts';
import { containerdStateDir } from '../../daemon/kubelet/runtime/containerd/containerd.ts';
import { findShippedCrun } from '../../daemon/kubelet/runtime/containerd/shipped-crun.ts';
import { leaveHybridCgroups } from '../harness/hybrid-cgroups.ts';
import { enterPrivateNetwork } from '../harness/private-network.ts';
import type { TestNode } from '../harness/test-node.ts';
import { previousRelease } from '../stacks/release.ts';
import { type Scope, withCleanUp } from './common/clean-up.ts';
import { prepareKubernetesNode } from './common/kubernetes-node.ts';
import { figure, printComparison, printHeader, printNote, printRow } from './common/markdown.ts';
import { Options } from './common/options.ts';
import { machineCpuSeconds, proportionalMebibytes, versionOf } from './common/processes.ts';
import { releasePrograms } from './common/release.ts';
import { sized } from './common/size.ts';
import { shieldHost, Testbed } from './common/testbed.ts';
import { processesOf, totalCpuSeconds, usageOver } from './common/usage.ts';
import { measureRemoval } from './node/finished-pods.ts';
import { createCgroupRoot, ownLayout, startKubernetesNode } from './node/kubelet.ts';
import { probePeriodSeconds, removePods, startPods } from './node/pods.ts';

const options = new Options(['only', 'pods', 'namespaces', 'idle', 'finished']);
const parts = options.choices('only', ['idle', 'balsa', 'balsa-runc', 'kubelet', 'release']);
const podCounts = options.counts('pods', sized([1, 30, 110], [2]));
const finishedPods = options.count('finished', sized(200, 2));
const namespaces = options.count('namespaces', 10);
/** A node without pods is left alone for this long, and then measured for as long again. One with pods gets half the time. */
const idleSeconds = options.count('idle', sized(30, 1));

// Downloads come first: the private network has no way out.
const peer = parts.has('kubelet') ? `${prepareKubernetesNode()}, ` : '';
const release = parts.has('release') ? releasePrograms(previousRelease) : undefined;
enterPrivateNetwork(import.meta.url);

async function printIdle(scope: Scope): Promise<void> {
  const testbed = new Testbed(scope);
  const single = testbed.host('single');
  const first = await single.start();
  await single.stop();
  const second = await single.start();
  const agent = testbed.host('agent');
  const server = await testbed.startServer();
  const joined = await agent.start(undefined, server.joinFlags);
  await agent.stop();
  const rejoined = await agent.start();
  await delay(idleSeconds * 1000);
  const idle = await Promise.all([single, agent].map((host) => usageOver(idleSeconds, processesOf(host).agent)));
  printHeader(['Balsa without pods', 'server and agent', 'agent']);
  printRow(['first start to Ready, s', figure(first), figure(joined)]);
  printRow(['restart to Ready, s', figure(second), figure(rejoined)]);
  printRow(['idle, % of a core', ...idle.map((usage) => figure(usage.percentOfCore))]);
  printRow(['idle, resident MiB', ...idle.map((usage) => figure(usage.mebibytes))]);
  printRow(['of that anonymous, MiB', ...idle.map((usage) => figure(usage.anonymousMebibytes))]);
}

type Side = 'balsa' | 'balsa-runc' | 'kubelet' | 'release';

/** Returns the figures of starting `count` pods, by the row's title. */
async function measureStart(host: TestNode, count: number, start: () => Promise<number>): Promise<[string, number][]> {
  // Listed each time, so that a helper process that starts meanwhile counts. One that has ended counts with its parent.
  const agentCpuSeconds = (): number => totalCpuSeconds(processesOf(host).agent);
  const before = {
    agent: agentCpuSeconds(),
    node: totalCpuSeconds(host.ownProcesses()),
    machine: machineCpuSeconds(),
  };
  const seconds = await start();
  const msPerPod = (cpuSeconds: number): number => (1000 * cpuSeconds) / count;
  const pods = count === 1 ? '1 pod' : `${count} pods`;
  return [
    [`${pods} to Ready, s`, seconds],
    [`${pods}, CPU ms per pod of the machine`, msPerPod(machineCpuSeconds() - before.machine)],
    [`${pods}, CPU ms per pod of the node's processes`, msPerPod(totalCpuSeconds(host.ownProcesses()) - before.node)],
    [`${pods}, CPU ms per pod of the agent`, msPerPod(agentCpuSeconds() - before.agent)],
    [
      `${pods}, PSS MiB of the agent, containerd and shims`,
      Object.values(processesOf(host))
        .flat()
        .reduce((sum, pid) => sum + proportionalMebibytes(pid), 0),
    ],
  ];
}

function runtimeOf(host: TestNode): string {
  const isCrun = /default_runtime_name = ".*crun"/.test(
    readFileSync(join(host.dataDir, 'containerd/config.toml'), 'utf8'),
  );
  return isCrun ? `crun ${versionOf(findShippedCrun() ?? 'crun')}` : 'runc';
}

/** Returns the figures by the row's title. */
async function measurePods(scope: Scope, side: Side): Promise<Map<string, number>> {
  const uids = new Set<string>();
  if (side === 'kubelet') createCgroupRoot(scope);
  else {
    const cgroups = { systemd: usesSystemdCgroups(), cgroup2: hasCgroup2() };
    scope.teardown(async () => void (await Promise.all([...uids].map((uid) => removePodCgroup(uid, cgroups)))));
  }
  const testbed = new Testbed(scope, side === 'release' ? release : undefined);
  const server = await testbed.startServer();
  const host = testbed.host(side);
  if (side === 'kubelet') await startKubernetesNode(host, server);
  else await host.start(undefined, [...server.joinFlags, ...(side === 'balsa-runc' ? ['--default-runtime=runc'] : [])]);
  if (side === 'balsa') printNote(`Balsa chose ${runtimeOf(host)}.`);
  console.error(`${side}: processes ${processesOf(host).agent.join(', ')}; files in ${host.directory}`);

  const rows = new Map<string, number>();
  for (const [round, count] of podCounts.entries()) {
    if (round > 0) await removePods(server.client);
    await delay(sized(3000, 0));
    for (const row of await measureStart(host, count, () => startPods(server.client, { count, namespaces }, uids)))
      rows.set(...row);
  }
  const [settleSeconds, seconds] = [idleSeconds / 3, (2 * idleSeconds) / 3];
  await delay(settleSeconds * 1000);
  const { agent, runtime } = processesOf(host);
  const [ofAgent, ofRuntime] = await Promise.all([usageOver(seconds, agent), usageOver(seconds, runtime)]);
  const idle = `idle with ${podCounts.at(-1)} probed pods`;
  rows.set(`${idle}, % of a core`, ofAgent.percentOfCore);
  rows.set(`${idle}, % of a core for containerd and its shims`, ofRuntime.percentOfCore);
  rows.set(`${idle}, % of a core for both`, ofAgent.percentOfCore + ofRuntime.percentOfCore);
  rows.set(`${idle}, resident MiB`, ofAgent.mebibytes);

  // Last, so that the memory which these pods leave in use does not count above.
  await removePods(server.client);
  const runtimeSocket =
    side === 'kubelet'
      ? ownLayout(host).socket
      : join(containerdStateDir(host.dataDir, host.runDir), 'containerd.sock');
  const node = { client: server.client, dataDir: host.dataDir, runtimeSocket, uids };
  for (const row of await measureRemoval(node, finishedPods)) rows.set(...row);
  return rows;
}

await withCleanUp(async (scope) => {
  shieldHost(scope);
  if (leaveHybridCgroups())
    printNote('Both sides run on cgroup v1 without the hybrid mode of this host, which crun refuses.');
  if (parts.has('idle')) await withCleanUp(printIdle);
  const measure = (side: Side) => (parts.has(side) ? withCleanUp((scope) => measurePods(scope, side)) : undefined);
  const [balsa, withRunc, kubelet] = [await measure('balsa'), await measure('balsa-runc'), await measure('kubelet')];
  const released = await measure('release');
  if ((balsa ?? withRunc ?? kubelet ?? released) === undefined) return;
  printNote(
    `${peer}containerd ${versionOf('containerd')}, runc ${versionOf('runc')}; up to ${namespaces} namespaces; one HTTP probe for each pod every ${probePeriodSeconds} s.`,
  );
  if (balsa || (kubelet && !withRunc))
    printComparison(['one agent', 'Balsa', 'kubelet and kube-proxy'], balsa, kubelet);
  if (withRunc) printComparison(['runc on both sides', 'Balsa', 'kubelet and kube-proxy'], withRunc, kubelet);
  if (released) printComparison(['against a release', 'Balsa', previousRelease.version], balsa, released);
});

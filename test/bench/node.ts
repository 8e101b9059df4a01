// One node with real containers: Balsa's start and idle cost, then its agent beside the kubelet and kube-proxy.
import { setTimeout as delay } from 'node:timers/promises';
import { removePodCgroup } from '../../daemon/kubelet/container/cgroups.ts';
import { hasCgroup2, usesSystemdCgroups } from '../../daemon/kubelet/containerd-config.ts';
import { enterPrivateNetwork } from '../harness/private-network.ts';
import { type Scope, withCleanUp } from './common/clean-up.ts';
import { prepareKubernetesNode } from './common/kubernetes-node.ts';
import { figure, printComparison, printHeader, printNote, printRow } from './common/markdown.ts';
import { Options } from './common/options.ts';
import { versionOf } from './common/processes.ts';
import { sized } from './common/size.ts';
import { shieldHost, Testbed } from './common/testbed.ts';
import { processesOf, totalCpuSeconds, usageOver } from './common/usage.ts';
import { createCgroupRoot, startKubernetesNode } from './node/kubelet.ts';
import { probePeriodSeconds, removePods, startPods } from './node/pods.ts';

const options = new Options(['only', 'pods', 'idle']);
const parts = options.choices('only', ['idle', 'balsa', 'kubelet']);
const podCounts = options.counts('pods', sized([30, 110], [2]));
/** A node without pods is left alone for this long, and then measured for as long again. One with pods gets half the time. */
const idleSeconds = options.count('idle', sized(30, 1));

// Downloads come first: the private network has no way out.
const peer = parts.has('kubelet') ? `${prepareKubernetesNode()}, ` : '';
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
}

/** Returns the figures by the row's title. */
async function measurePods(scope: Scope, side: 'balsa' | 'kubelet'): Promise<Map<string, number>> {
  const uids = new Set<string>();
  if (side === 'kubelet') createCgroupRoot(scope);
  else {
    const cgroups = { systemd: usesSystemdCgroups(), cgroup2: hasCgroup2() };
    scope.teardown(async () => void (await Promise.all([...uids].map((uid) => removePodCgroup(uid, cgroups)))));
  }
  const testbed = new Testbed(scope);
  const server = await testbed.startServer();
  const host = testbed.host(side);
  if (side === 'kubelet') await startKubernetesNode(host, server);
  else await host.start(undefined, server.joinFlags);
  console.error(`${side}: processes ${processesOf(host).agent.join(', ')}; files in ${host.directory}`);

  const rows = new Map<string, number>();
  for (const [round, count] of podCounts.entries()) {
    if (round > 0) await removePods(server.client);
    await delay(sized(3000, 0));
    const { agent } = processesOf(host);
    const cpuBefore = totalCpuSeconds(agent);
    rows.set(`${count} pods to Ready, s`, await startPods(server.client, count, uids));
    rows.set(`${count} pods to Ready, CPU s of the agent`, totalCpuSeconds(agent) - cpuBefore);
  }
  const [settleSeconds, seconds] = [idleSeconds / 3, (2 * idleSeconds) / 3];
  await delay(settleSeconds * 1000);
  const { agent, runtime } = processesOf(host);
  const [ofAgent, ofRuntime] = await Promise.all([usageOver(seconds, agent), usageOver(seconds, runtime)]);
  const idle = `idle with ${podCounts.at(-1)} probed pods`;
  rows.set(`${idle}, % of a core`, ofAgent.percentOfCore);
  rows.set(`${idle}, % of a core for containerd and its shims`, ofRuntime.percentOfCore);
  rows.set(`${idle}, resident MiB`, ofAgent.mebibytes);
  return rows;
}

await withCleanUp(async (scope) => {
  shieldHost(scope);
  if (parts.has('idle')) await withCleanUp(printIdle);
  const balsa = parts.has('balsa') ? await withCleanUp((scope) => measurePods(scope, 'balsa')) : undefined;
  const kubelet = parts.has('kubelet') ? await withCleanUp((scope) => measurePods(scope, 'kubelet')) : undefined;
  if (balsa === undefined && kubelet === undefined) return;
  printNote(
    `${peer}containerd ${versionOf('containerd')}, runc ${versionOf('runc')}; one HTTP probe for each pod every ${probePeriodSeconds} s.`,
  );
  printComparison(['one agent', 'Balsa', 'kubelet and kube-proxy'], balsa, kubelet);
});

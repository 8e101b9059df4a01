// npm run rig -- differential proxy [<first seed>-<last seed>]: records where kube-proxy sends the packets of generated Services,
// and compares each backend with that. Without seeds, it renews the recording that CI replays.
import { writeFileSync } from 'node:fs';
import { createLogger } from '../../../../daemon/lib/logger.ts';
import { loadNetlink } from '../../../../daemon/netlink/netlink.ts';
import { selectBackend } from '../../../../daemon/proxy/backends.ts';
import { prepareKubernetesNode } from '../../../bench/common/kubernetes-node.ts';
import { enterPrivateNetwork } from '../../../harness/private-network.ts';
import { Lab, podCidr, podCidr6 } from '../../../integration/network/lab/lab.ts';
import { differencesFromKubeProxy, recordingPath } from './compare.ts';
import { startKubeProxy } from './kube-proxy.ts';
import { type Expected, observe, prepareLab } from './probes.ts';
import { topology } from './services.ts';

const [range] = process.argv.slice(2);
const [first = 0, last = first] = (range || '1-4').split('-').map(Number);
if (!(first <= last)) throw new Error(`${range} is no range of seeds, such as 5-40`);
const seeds = Array.from({ length: last - first + 1 }, (_, index) => first + index);
const path = range ? 'build/kube-proxy.jsonl' : recordingPath;

async function record(lab: Lab): Promise<void> {
  const expected: Expected = {};
  for (const mode of ['nftables', 'iptables']) {
    const proxy = await startKubeProxy(lab, mode);
    const outcomes = await observe(lab, proxy, seeds).finally(() => proxy.stop());
    for (const [probe, outcome] of Object.entries(outcomes))
      expected[probe] = [...new Set([...(expected[probe] ?? []), outcome])];
  }
  const lines = Object.entries(expected).map((entry) => `${JSON.stringify(entry)}\n`);
  writeFileSync(path, lines.join(''));
  console.log(`recorded ${lines.length} probes in ${path}`);
}

prepareKubernetesNode();
enterPrivateNetwork(import.meta.url);
const lab = await Lab.create(3);
try {
  await prepareLab(lab);
  await record(lab);
  const options = { netlink: loadNetlink(), logger: createLogger('proxy', 'warn'), nodeIps: topology.nodeIps };
  for (const mode of ['nftables', 'iptables'] as const) {
    const backend = await selectBackend(mode, { ...options, clusterPodCidrs: [podCidr, podCidr6] });
    const differences = await differencesFromKubeProxy(lab, backend, path);
    console.log([`== ${mode}: ${differences.length} differences`, ...differences].join('\n'));
    if (differences.length > 0) process.exitCode = 1;
  }
} finally {
  await lab.stop();
}

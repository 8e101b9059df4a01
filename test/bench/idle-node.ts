// What idle nodes cost their disk and their link in a day. The three cases run side by side, because they count bytes.
// Then, what notifications add to the memory and CPU time of a node with 100 pods.

import { setTimeout as delay } from 'node:timers/promises';
import { formatMicroTime } from '../../daemon/apimachinery/time.ts';
import { leases } from '../../daemon/apimachinery/types/resources.ts';
import { createHttpsClient } from '../../daemon/client/https-client.ts';
import { readKubeconfig } from '../../daemon/client/kubeconfig.ts';
import { every } from '../../daemon/lib/periodic.ts';
import { joinFlags } from '../harness/cluster.ts';
import { enterPrivateNetwork } from '../harness/private-network.ts';
import { startReceiver } from '../harness/receiver.ts';
import type { TestNode } from '../harness/test-node.ts';
import { type Scope, withCleanUp } from './common/clean-up.ts';
import { figure, printHeader, printRow } from './common/markdown.ts';
import { Options } from './common/options.ts';
import { anonymousMebibytes, cpuSeconds } from './common/processes.ts';
import { sized } from './common/size.ts';
import { shieldHost, Testbed } from './common/testbed.ts';
import { linkBytes, megabytesADay, mountCountedDisk } from './node/idle-costs.ts';
import { startPods } from './node/pods.ts';

const options = new Options(['seconds', 'pods', 'only']);
const parts = options.choices('only', ['bytes', 'notifications']);
const seconds = options.count('seconds', sized(600, 2));
const podCount = options.count('pods', sized(100, 1));
const settleMs = sized(60_000, 0);
enterPrivateNetwork(import.meta.url);

function clientOf(scope: Scope, node: TestNode): ReturnType<typeof createHttpsClient> {
  const servers = [`https://${node.namespace.address}:6443`];
  const client = createHttpsClient({ servers, tls: readKubeconfig(node.kubeconfig) });
  scope.teardown(() => client.close());
  return client;
}

/** Ten pods, and three Leases as an operator renews its own: each every 2 s, at a moment of its own. */
async function addLoad(scope: Scope, node: TestNode): Promise<void> {
  const client = clientOf(scope, node);
  await startPods(client, { count: 10, namespaces: 1 }, new Set());
  for (const name of ['first', 'second', 'third']) {
    const spec = { holderIdentity: `${name}-operator`, leaseDurationSeconds: 15, acquireTime: formatMicroTime() };
    let lease = await client.create(leases, { metadata: { namespace: 'default', name }, spec });
    const renewals = every(2000, {}, async () => {
      lease = await client.update(leases, { ...lease, spec: { ...spec, renewTime: formatMicroTime() } });
    });
    scope.teardown(() => renewals.stop());
    await delay(666);
  }
}

async function countBytes(scope: Scope): Promise<void> {
  shieldHost(scope);
  const testbed = new Testbed(scope);
  const [idle, loaded, server, agent] = ['idle', 'loaded', 'server', 'agent'].map((name) => testbed.host(name));
  const [idleDisk, loadedDisk] = [idle, loaded].map(mountCountedDisk);
  for (const node of [idle, loaded, server]) await node.start();
  await agent.start(undefined, await joinFlags(server));
  await addLoad(scope, loaded);
  await delay(settleMs);

  const counters = {
    'written by an idle single node': idleDisk,
    'the same with 10 pods and three Leases that are renewed every 2 s': loadedDisk,
    "sent and received by an agent without pods, beside its server's node": () => linkBytes(agent),
  };
  const counts = await Promise.all(Object.values(counters).map((count) => megabytesADay(count, seconds)));
  printHeader([`over ${seconds} s`, 'MB a day']);
  for (const [index, title] of Object.keys(counters).entries()) printRow([title, figure(counts[index])]);
}

/** Returns the mean of the daemon's anonymous MiB, and its percentage of a core. */
async function costsOf({ pid }: TestNode): Promise<[number, number]> {
  const before = cpuSeconds(pid);
  let sum = 0;
  for (let second = 0; second < seconds; second++) sum += await delay(1000, anonymousMebibytes(pid));
  return [sum / seconds, (100 * (cpuSeconds(pid) - before)) / seconds];
}

async function measureNotifications(scope: Scope): Promise<void> {
  shieldHost(scope);
  const testbed = new Testbed(scope);
  const [quiet, notifying] = ['quiet', 'notifying'].map((name) => testbed.host(name));
  const { url } = await startReceiver(notifying.namespace);
  await quiet.start();
  await notifying.start(undefined, [`--notify-url=${url}/news`, `--heartbeat-url=${url}/beat`]);
  for (const node of [quiet, notifying])
    await startPods(clientOf(scope, node), { count: podCount, namespaces: 1 }, new Set());
  await delay(2 * settleMs);

  const [off, on] = await Promise.all([quiet, notifying].map(costsOf));
  printHeader([`balsad with ${podCount} pods, over ${seconds} s`, 'notifications off', 'on', 'more', 'goal']);
  printRow(['anonymous MiB', ...[off[0], on[0], on[0] - off[0], 5].map(figure)]);
  printRow(['% of a core', ...[off[1], on[1], on[1] - off[1], 0.1].map(figure)]);
}

if (parts.has('bytes')) await withCleanUp(countBytes);
if (parts.has('notifications')) await withCleanUp(measureNotifications);

/**
 * Writes what a kubelet writes in so many days in which nothing happens, as fast as the server takes it: a renewal of the node's Lease
 * for every ten seconds, the node's status for every five minutes. So that it does not take as long, some nodes share the days. Arguments: a
 * kubeconfig, the days, the nodes. Prints now and then a line of JSON: how many heartbeats there were, and how large the server's process is.
 */
import { get } from 'node:https';
import { formatMicroTime, formatTime } from '../../../daemon/apimachinery/time.ts';
import { leases, nodes } from '../../../daemon/apimachinery/types/resources.ts';
import { createHttpsClient } from '../../../daemon/client/https-client.ts';
import { readKubeconfig } from '../../../daemon/client/kubeconfig.ts';

const [kubeconfig = '', days = '', count = ''] = process.argv.slice(2);
const { server, ca, cert = '', key = '' } = readKubeconfig(kubeconfig);
const client = createHttpsClient({ servers: [server], tls: { ca, cert, key } });
const namespace = 'kube-node-lease';
const names = Array.from({ length: Number(count) }, (_, i) => `quiet-${i}`);

const metrics = (): Promise<string> =>
  new Promise((resolve, reject) => {
    get(`${server}/metrics`, { ca, cert, key }, (response) => {
      let text = '';
      response.setEncoding('utf8').on('data', (part: string) => (text += part));
      response.on('end', () => resolve(text)).on('error', reject);
    }).on('error', reject);
  });

async function sizes(): Promise<Record<string, number>> {
  const text = await metrics();
  const value = (name: string): number => Number(new RegExp(`^${name} (\\S+)$`, 'm').exec(text)?.[1]);
  return {
    resident: value('process_resident_memory_bytes'),
    heap: value('nodejs_heap_size_used_bytes'),
    external: value('nodejs_external_memory_bytes'),
  };
}

for (const name of names) {
  await client.create(nodes, { metadata: { name }, spec: {} });
  await client.create(leases, { metadata: { namespace, name }, spec: { holderIdentity: name } });
}

const beatMs = 10_000;
/** How long each node lives between two lines. */
const stretchMs = 6 * 3600_000;

async function liveOn(name: string, start: number): Promise<void> {
  let lease = await client.get(leases, { namespace, name });
  for (let at = start; at < start + stretchMs; at += beatMs) {
    lease = await client.update(leases, {
      ...lease,
      spec: { ...lease.spec, renewTime: formatMicroTime(new Date(at)) },
    });
    if ((at - start) % 300_000 !== 0) continue;
    const condition = { type: 'Ready', status: 'True', lastHeartbeatTime: formatTime(new Date(at)) };
    const patch = { status: { conditions: [condition] } };
    await client.patch(nodes, { name }, patch, { type: 'strategic', subresource: 'status' });
  }
}

const begin = Date.now();
const stretches = Math.ceil((Number(days) * 86_400_000) / stretchMs / names.length);
for (let stretch = 1; stretch <= stretches; stretch++) {
  await Promise.all(names.map((name) => liveOn(name, begin + stretch * stretchMs)));
  const heartbeats = (stretch * stretchMs * names.length) / beatMs;
  process.stdout.write(`${JSON.stringify({ heartbeats, ...(await sizes()) })}\n`);
}
client.close();

import { endpointslices, services } from '../../../daemon/apimachinery/types/resources.ts';
import type { ApiClient } from '../../../daemon/client/api-client.ts';
import { forEachAtOnce } from '../../harness/at-once.ts';
import { benchAddresses } from '../common/testbed.ts';

const namespace = 'default';
const writers = 32;
export const endpointPort = 8080;

/** Two sets of three endpoints at which the benchmark listens. */
export const liveEndpoints = [benchAddresses.slice(0, 3), benchAddresses.slice(3, 6)] as const;

/** Above the range that the cluster keeps for its own Services. */
export const clusterIpOf = (index: number): string => `10.${97 + (index >> 16)}.${(index >> 8) & 255}.${index & 255}`;

const absentPods = (index: number): string[] =>
  [0, 1, 2].map((slot) => index * 3 + slot).map((n) => `10.${128 + (n >> 16)}.${(n >> 8) & 255}.${n & 255}`);

const endpointsAt = (addresses: readonly string[]) =>
  addresses.map((address) => ({ addresses: [address], conditions: { ready: true } }));

/** Creates Services with three endpoints each. Those of the last one are the first set of live endpoints. */
export async function createServices(client: ApiClient, count: number): Promise<void> {
  const write = async (index: number): Promise<void> => {
    const name = `s${index}`;
    await client.create(services, {
      metadata: { namespace, name },
      spec: { clusterIP: clusterIpOf(index), ports: [{ port: 80, targetPort: endpointPort }] },
    });
    await client.create(endpointslices, {
      metadata: { namespace, name, labels: { 'kubernetes.io/service-name': name } },
      addressType: 'IPv4',
      ports: [{ name: '', port: endpointPort, protocol: 'TCP' }],
      endpoints: endpointsAt(index === count - 1 ? liveEndpoints[0] : absentPods(index)),
    });
  };
  await forEachAtOnce(Array(count).keys(), write, writers);
}

export async function setEndpoints(client: ApiClient, index: number, addresses: readonly string[]): Promise<void> {
  const patch = { endpoints: endpointsAt(addresses) };
  await client.patch(endpointslices, { namespace, name: `s${index}` }, patch, { type: 'merge' });
}

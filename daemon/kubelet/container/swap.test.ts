import t from 'tap';
import { pod } from '../../apimachinery/testing/objects.ts';
import { linuxResources, podCgroupResources } from './resources.ts';

const noSwap = { memoryBytes: 4 * 2 ** 30, cgroup2: true, hasSwapController: () => true };
const limitedSwap = { ...noSwap, swapBytes: () => 4000 };

const containers = [
  { name: 'unnamed' },
  { name: 'requesting', resources: { requests: { memory: '1Gi' } } },
  { name: 'fixed', resources: { requests: { memory: '1Gi' }, limits: { memory: '1Gi' } } },
];
const ephemeralContainers = [{ name: 'debug' }];

/** The swap of the pod, and then that of each container. */
function swapOf(resources: object | undefined, node = limitedSwap) {
  const one = pod('p', { containers, ephemeralContainers, resources });
  const ofContainers = [...containers, ...ephemeralContainers].map((each) => linuxResources(one, each, node));
  return [podCgroupResources(one, node).swapBytes, ...ofContainers.map(({ unified }) => unified['memory.swap.max'])];
}

t.test('containers share the swap that their pod-level request of memory earns', async (t) => {
  const requests = { memory: '3Gi' };
  t.same(swapOf({ requests }), [3000n, 'max', '1000', '0', '0']);
  t.same(swapOf({ requests, limits: requests }), [0n, '0', '0', '0', '0']);
  t.same(swapOf(undefined), [undefined, '0', '1000', '0', '0']);
  t.same(swapOf({ requests }, noSwap), [undefined, '0', '0', '0', '0']);
});

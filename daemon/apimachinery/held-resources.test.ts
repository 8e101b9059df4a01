import t from 'tap';
import { heldResources } from './held-resources.ts';
import { pod } from './testing/objects.ts';
import type { Pod, PodStatus } from './types/core-v1.ts';

const cpu = (request: string, limit: string) => ({ requests: { cpu: request }, limits: { cpu: limit } });

function resizedPod(status: PodStatus): Pod {
  return pod('p', { containers: [{ name: 'c', resources: cpu('1', '2') }], resources: cpu('1500m', '3') }, {}, status);
}

const infeasible = { type: 'PodResizePending', status: 'True', reason: 'Infeasible' };
const growing = { name: 'c', resources: cpu('500m', '1'), allocatedResources: { cpu: '700m' } };
const shrinking = { name: 'c', resources: cpu('4', '5'), allocatedResources: { cpu: '1' } };

for (const { name, status, held } of [
  { name: 'not started', status: {}, held: cpu('1', '2') },
  { name: 'growing', status: { containerStatuses: [growing] }, held: cpu('1', '2') },
  { name: 'shrinking', status: { containerStatuses: [shrinking] }, held: cpu('4', '5') },
  {
    name: 'growing beyond the node',
    status: { containerStatuses: [growing], conditions: [infeasible] },
    held: cpu('700m', '1'),
  },
]) {
  t.test(`what a container holds: ${name}`, async (t) => {
    t.same(heldResources(resizedPod(status as PodStatus)).containers[0]?.resources, held);
  });
}

t.test('what a pod holds as a whole', async (t) => {
  const status = { resources: cpu('2', '2'), allocatedResources: { cpu: '2', memory: '1Gi' } };
  t.same(heldResources(resizedPod(status)).resources, cpu('2', '3'), 'memory is up to its containers');
  t.same(heldResources(resizedPod({})).resources, cpu('1500m', '3'));
});

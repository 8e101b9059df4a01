import t from 'tap';
import { apiError } from '../../apimachinery/api-error.ts';
import { events, nodes } from '../../apimachinery/types/resources.ts';
import { defaultKubeletSettings } from '../../config/kubelet-settings.ts';
import { soon } from '../../lib/testing/eventually.ts';
import { startHollowNode } from '../testing/hollow-node.ts';

const key = { name: 'n1' };
const settings = { ...defaultKubeletSettings(), statusIntervalMs: 50 };
const refusals = [
  apiError('InternalError', 'Internal error occurred: failed calling webhook "policy.example": connection refused'),
  apiError('BadRequest', 'admission webhook "policy.example" denied the request: labels are frozen'),
];

for (const refusal of refusals)
  t.test(`pods start, and the Node is updated later, after: ${refusal.message}`, async (t) => {
    const { client, restart, run } = await startHollowNode(t, {}, { settings });
    const patch = client.patch.bind(client);
    let isRefused = true;
    await restart(async () => {
      await patch(nodes, key, { metadata: { labels: { 'kubernetes.io/os': null } } }, { type: 'merge' });
      client.patch = (resource, ...rest) =>
        isRefused && resource.kind === 'Node' ? Promise.reject(refusal) : patch(resource, ...rest);
    });
    const { pod } = await run('webhook', { nodeSelector: { 'kubernetes.io/os': 'linux' } });
    t.equal(pod.status?.phase, 'Running');

    isRefused = false;
    await soon('the label', async () => (await client.get(nodes, key)).metadata.labels?.['kubernetes.io/os']);
  });

t.test("the node's events carry its uid", async (t) => {
  const { client, stop } = await startHollowNode(t);
  await stop();
  const starting = (await client.list(events)).items.find(({ reason }) => reason === 'Starting');
  t.equal(starting?.involvedObject.uid, (await client.get(nodes, key)).metadata.uid);
});

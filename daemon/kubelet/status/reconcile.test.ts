import t from 'tap';
import { pods } from '../../apimachinery/types/resources.ts';
import { startHollowNode } from '../testing/hollow-node.ts';

t.test("a status that another has changed is restored, and that writer's own conditions stay", async (t) => {
  const node = await startHollowNode(t);
  const conditionOf = (pod, type: string) => pod.status?.conditions?.find((one) => one.type === type);
  await node.create('web');
  const before = await node.until('web', (pod) => conditionOf(pod, 'Ready')?.status === 'True');
  const conditions = [
    { type: 'Ready', status: 'False', reason: 'NodeNotReady' },
    { type: 'example.com/gate', status: 'True' },
  ];
  await node.client.patch(
    pods,
    { namespace: 'default', name: 'web' },
    { status: { podIP: '10.9.9.9', conditions } },
    { type: 'strategic', subresource: 'status' },
  );
  const after = await node.until('web', (pod) => conditionOf(pod, 'Ready').status === 'True');
  t.equal(after.status.podIP, before.status.podIP);
  t.equal(conditionOf(after, 'Ready').reason, undefined);
  t.ok(conditionOf(after, 'example.com/gate'));
});

// Nodes are lost and drained under Deployments. The verdicts are scripted, since simulated nodes cannot be probed.

import { workload } from '../../../../daemon/apimachinery/testing/objects.ts';
import * as r from '../../../../daemon/apimachinery/types/resources.ts';
import { objectKey } from '../../../../daemon/controllers/object-key.ts';
import { type NodeLoss, nodeLossCondition } from '../../../../daemon/node-loss/rules/node-loss.ts';
import { replacementPatch } from '../../../../daemon/node-loss/rules/pod-replacement.ts';
import { nodeNames } from './scripted-nodes.ts';
import { type Action, rarely, type User } from './user.ts';

const ofStatus = { type: 'strategic', subresource: 'status' } as const;

/** Only the pods of `exclusive` must not run beside a replacement. */
function createDeployment(user: User): Promise<void> {
  const name = user.pick('shop', 'blog', 'exclusive');
  const volumes = name === 'exclusive' ? [{ name: 'data', fc: { wwids: ['1'] } }] : [];
  const spec = { replicas: user.random.between(1, 5), minReadySeconds: user.pick(0, 5) };
  return user.create(r.deployments, workload(name, spec, { volumes }));
}

function loseNode(user: User): Promise<unknown> {
  const name = user.pick(...nodeNames);
  const reason = user.pick<NodeLoss>(
    'MachineUnreachable',
    'MachineUnreachable',
    'DaemonSilent',
    'ManyNodesUnreachable',
  );
  user.nodes.up.delete(name);
  const conditions = [{ type: nodeLossCondition, status: 'True', reason }];
  return user.client.patch(r.nodes, { name }, { status: { conditions } }, ofStatus);
}

/** Asks for every pod, safe or not, and never comes back to withdraw the requests. */
async function abandonDrain(user: User): Promise<void> {
  const node = user.any(r.nodes);
  if (node === undefined) return;
  const reason = user.pick('NodeDrain' as const, 'NodeShutdown' as const);
  await user.edit(r.nodes, { unschedulable: true }, node);
  for (const pod of user.state.list(r.pods).filter(({ spec }) => spec.nodeName === node.metadata.name))
    await user.client.patch(r.pods, objectKey(pod), replacementPatch(pod, reason), ofStatus);
}

export const failoverActions: readonly Action[] = [
  createDeployment,
  rarely(loseNode),
  rarely(abandonDrain),
  (user) => user.nodes.up.add(user.pick(...nodeNames)),
  (user) => user.edit(r.nodes, { unschedulable: false }),
];

// The leader's part in a replicated volume, with the real API, scheduler and controllers. The test plays the nodes.

import t from 'tap';
import { workload } from '../apimachinery/testing/objects.ts';
import { claim, delayedClass } from '../apimachinery/testing/storage-objects.ts';
import {
  deployments,
  events,
  nodes,
  persistentvolumeclaims,
  persistentvolumes,
  pods,
  secrets,
  statefulsets,
  storageclasses,
} from '../apimachinery/types/resources.ts';
import { createEventRecorder } from '../client/event-recorder.ts';
import { silentLogger as logger } from '../controllers/testing/test-cluster.ts';
import { systemClock } from '../lib/clock.ts';
import { eventually, eventuallySucceeds } from '../lib/testing/eventually.ts';
import { drain } from '../membership/drain/drain.ts';
import type { Drainer } from '../membership/drain/node-obstacles.ts';
import { localPathProvisioner } from '../volumes/directories/rules/volume.ts';
import { replicateOnDemand } from '../volumes/replication/leader/on-demand.ts';
import { freeSpace, ready, storageNode, verdict } from '../volumes/replication/leader/testing/replicating-cluster.ts';
import { replicationAnnotation, replicationOf, secretOf } from '../volumes/replication/rules/record.ts';
import { drbdAnnotation } from '../volumes/replication/rules/report.ts';
import { afterTransition, type NodeTransitionName } from '../volumes/replication/rules/transitions.ts';
import { administrator } from './identities.ts';
import { startInProcessCluster } from './testing/in-process-cluster.ts';

const cluster = await startInProcessCluster({ controllers: { nodeMonitorGraceMs: 3_600_000 }, scheduler: true });
const client = cluster.api.clientFor({ ...administrator, name: 'system:balsa-volumes' });
const replication = replicateOnDemand({
  client,
  informers: cluster.informers,
  events: createEventRecorder(client, { component: 'balsa-replication', logger }),
  probe: async () => true,
  survivesServerLoss: async () => false,
  clock: systemClock,
  logger,
});
t.teardown(async () => {
  await replication.stop();
  await cluster.stop();
});

const namespace = 'default';
const asStatus = { type: 'merge', subresource: 'status' } as const;
const clientOf = (node: string) =>
  cluster.api.clientFor({ name: `system:node:${node}`, groups: ['system:nodes', 'system:authenticated'] });
const annotate = (name: string, annotations: object) =>
  client.patch(nodes, { name }, { metadata: { annotations } }, { type: 'merge' });
const allVolumes = async () => (await client.list(persistentvolumes)).items;
const allPods = async () => (await client.list(pods, { namespace })).items;
const podsAreOn = (node: string) =>
  eventually(
    `both pods are on ${node}`,
    async () => (await allPods()).map(({ spec }) => spec.nodeName).join() === `${node},${node}`,
  );
const eventSays = (kind: string, text: string) =>
  eventually(`an event of a ${kind} says: ${text}`, async () =>
    (await client.list(events)).items.some(
      ({ involvedObject, message }) => involvedObject?.kind === kind && message?.includes(text),
    ),
  );

/** Makes the change in each volume's record, as soon as the record allows it. */
async function transition(node: string, step: NodeTransitionName): Promise<void> {
  for (const {
    metadata: { name = '' },
  } of await allVolumes())
    await eventuallySucceeds(`${step} by ${node}`, async () => {
      const volume = await clientOf(node).get(persistentvolumes, { name });
      const next = afterTransition(replicationOf(volume)!, node, step);
      if (next === undefined) throw new Error(`not allowed by ${JSON.stringify(replicationOf(volume))}`);
      const annotations = { [replicationAnnotation]: JSON.stringify(next) };
      const metadata = { resourceVersion: volume.metadata.resourceVersion, annotations };
      await clientOf(node).patch(persistentvolumes, { name }, { metadata }, asStatus);
    });
}

async function createClaim(name: string, replicas: string, volumeBindingMode = 'WaitForFirstConsumer'): Promise<void> {
  const fields = { provisioner: localPathProvisioner, volumeBindingMode, parameters: { replicas } };
  await client.create(storageclasses, delayedClass(name, fields));
  await client.create(persistentvolumeclaims, claim(name, { storageClassName: name }));
}

t.test('a claim waits for two nodes that can hold a copy, and then goes on', async (t) => {
  const taints = [{ key: 'second', effect: 'PreferNoSchedule' }];
  await client.create(nodes, storageNode('a'));
  await client.create(nodes, storageNode('b', { taints }));
  await annotate('b', { [drbdAnnotation]: null, ...freeSpace('b', 1) });
  await createClaim('three', '3', 'Immediate');
  await eventSays('PersistentVolumeClaim', 'must be "1" or "2", not "3"');

  const using = (claimName: string) => ({ volumes: [{ name: 'data', persistentVolumeClaim: { claimName } }] });
  for (const name of ['db', 'app']) await createClaim(name, '2');
  await client.create(statefulsets, workload('db', { serviceName: 'db' }, using('db')));
  await client.create(deployments, workload('app', { strategy: { type: 'Recreate' } }, using('app')));
  await eventSays('PersistentVolumeClaim', 'node b: it has not reported');
  await annotate('b', { [drbdAnnotation]: 'install the module' });
  await eventSays('Pod', 'node b: install the module');
  await annotate('b', { [drbdAnnotation]: 'true' });
  await eventSays('Pod', 'a second node with enough free storage');
  t.same(await allVolumes(), []);

  await annotate('b', freeSpace('b', 100));
  await podsAreOn('a');
  await eventSays('PersistentVolumeClaim', 'fewer than three servers');
  for (const node of ['a', 'b']) await transition(node, 'created');
  for (const step of ['invitePeer', 'confirmPeer'] as const) await transition('a', step);
  const volume = (await allVolumes())[0]!;
  const secret = await clientOf('b').get(secrets, secretOf(volume.metadata.name ?? '', replicationOf(volume)!));
  t.match(atob(secret.data?.['secret'] ?? ''), /^[0-9a-f]{48}$/);
});

t.test('a StatefulSet and a Recreate Deployment follow a failover', async (t) => {
  await client.patch(nodes, { name: 'a' }, { status: { conditions: verdict('MachineUnreachable') } }, asStatus);
  await transition('b', 'outdatePeer');
  await t.resolves(podsAreOn('b'));
});

t.test('a drain switches the volumes back', async (t) => {
  await client.patch(nodes, { name: 'a' }, { status: { conditions: [ready] } }, asStatus);
  await transition('a', 'checkIn');
  for (const step of ['invitePeer', 'confirmPeer'] as const) await transition('b', step);
  await client.patch(nodes, { name: 'b' }, { spec: { unschedulable: true } }, { type: 'merge' });
  for (const { metadata } of await allPods())
    await client.delete(pods, { namespace, name: metadata.name ?? '' }, { gracePeriodSeconds: 0 });
  await eventSays('Pod', 'is being switched to its copy on node a');
  const store = { store: { members: async () => [] } };
  const drainFor = (seconds: number) =>
    drain({ client, store, fastFailover: false } as Drainer, { node: 'b', seconds });
  const draining = drainFor(60);
  t.match((await drainFor(0)).warnings.join(), /claim default\/db has not switched/);
  await transition('b', 'handOver');
  t.same((await draining).warnings, [], 'a drain waits for the switch');
  await t.resolves(podsAreOn('a'));
});

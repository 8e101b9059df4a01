// The replication controller on a fake API. The test plays the nodes.

import { type NodeFields, node, type PodFields, pod } from '../../../../apimachinery/testing/objects.ts';
import type { Node, NodeCondition, PersistentVolume } from '../../../../apimachinery/types/core-v1.ts';
import type { ObjectMeta } from '../../../../apimachinery/types/meta-v1.ts';
import { nodes, persistentvolumeclaims, persistentvolumes, pods } from '../../../../apimachinery/types/resources.ts';
import { createSharedInformers } from '../../../../client/shared-informers.ts';
import { silentLogger as logger, TestCluster } from '../../../../controllers/testing/test-cluster.ts';
import { type NodeLoss, nodeLossCondition } from '../../../../node-loss/rules/node-loss.ts';
import { freeSpaceAnnotation } from '../../../directories/rules/free-space.ts';
import { localPathObject, localPathRootAnnotation } from '../../../directories/rules/volume.ts';
import { changeVolume } from '../../../operations/rules/operation-writes.ts';
import { type CopyState, copyOn, type Replication, replicationOf, withReplication } from '../../rules/record.ts';
import { type CopyReport, copyReportPrefix, drbdAnnotation } from '../../rules/report.ts';
import { afterTransition, type NodeTransitionName } from '../../rules/transitions.ts';
import { ReplicationController } from '../replication-controller.ts';

export const freeSpace = (name: string, gibibytes: number): Record<string, string> => ({
  [freeSpaceAnnotation]: JSON.stringify([{ directories: [`/${name}`], freeBytes: gibibytes * 2 ** 30 }]),
});

export function storageNode(name: string, fields: NodeFields = {}): Node {
  const abilities = { [drbdAnnotation]: 'true', [localPathRootAnnotation]: `/${name}` };
  return node(name, { ...fields, annotations: { ...abilities, ...freeSpace(name, 100), ...fields.annotations } });
}

export const ready: NodeCondition = { type: 'Ready', status: 'True' };
export const verdict = (reason: NodeLoss): NodeCondition[] => [
  { type: nodeLossCondition, status: 'True', reason },
  ready,
];

export class ReplicatingCluster extends TestCluster {
  readonly events: string[] = [];
  /** The machines that do not answer the leader's probe. */
  readonly silent = new Set<string>();
  #stopReplication: (() => Promise<void>) | undefined;

  constructor(given: Record<string, NodeFields> = { a: {}, b: {}, c: {} }, controllers: string[] = []) {
    super({ controllers });
    for (const [name, fields] of Object.entries(given)) this.client.seed(nodes, storageNode(name, fields));
  }

  override async start(): Promise<void> {
    const { client, clock } = this;
    const informers = createSharedInformers(client, logger, { clock });
    const controller = new ReplicationController({
      client,
      informers,
      clock,
      logger,
      events: { event: (_object, _type, reason, message) => void this.events.push(`${reason} ${message}`) },
      probe: async ({ metadata }) => !this.silent.has(metadata.name ?? ''),
      survivesServerLoss: async () => true,
    });
    this.#stopReplication = () => controller.stop().then(() => informers.stop());
    await informers.start();
    controller.run();
    await super.start();
    await this.advance(1);
  }

  override async stop(): Promise<void> {
    await this.#stopReplication?.();
    await super.stop();
  }

  /** Adds a claim of 1 GiB and its volume, both of that name. The first copy is the primary. Without copies, it is on `a`. */
  seedVolume(name: string, states: Record<string, CopyState> = { a: 'Current', b: 'Current' }): void {
    const placeOn = (node: string) => ({ node, path: `/${node}/${name}_default_${name}` });
    const copies = Object.entries(states).map(([node, state]) => ({
      id: node.repeat(8),
      ...placeOn(node),
      state,
      decisions: 0,
    }));
    const primary = copies[0]?.node ?? 'a';
    const key = { namespace: 'default', name };
    const [claim] = this.client.seed(persistentvolumeclaims, { metadata: key, spec: { volumeName: name } });
    const claimRef = { ...key, uid: claim?.metadata.uid ?? '' };
    const spec = { claimRef, capacity: { storage: '1Gi' }, persistentVolumeReclaimPolicy: 'Delete' };
    const volume = { ...localPathObject({ volume: name, ...placeOn(primary) }, spec), status: { phase: 'Bound' } };
    this.client.seed(persistentvolumes, copies.length === 0 ? volume : withReplication(volume, { copies, primary }));
  }

  seedPod(claims: readonly string[], fields: PodFields = { nodeName: 'a' }, metadata: ObjectMeta = {}): void {
    const volumes = [
      ...claims.map((name) => ({ name, persistentVolumeClaim: { claimName: name } })),
      ...(fields.volumes ?? []),
    ];
    const ownerReferences = [{ apiVersion: 'apps/v1', kind: 'StatefulSet', name: 'db', uid: 'db', controller: true }];
    this.client.seed(pods, pod('db-0', { ...fields, volumes }, { ownerReferences, ...metadata }));
  }

  async record(name = 'data'): Promise<Replication> {
    return replicationOf(await this.get(persistentvolumes, name))!;
  }

  async request(name = 'data'): Promise<string> {
    const { request } = await this.record(name);
    return request ? `${request.type} to ${request.to}` : 'none';
  }

  async change(name: string, change: (volume: PersistentVolume) => PersistentVolume): Promise<void> {
    await changeVolume(this.client, name, change);
    await this.advance(1);
  }

  transition(node: string, transition: NodeTransitionName, name = 'data'): Promise<void> {
    return this.change(name, (volume) => {
      const next = afterTransition(replicationOf(volume)!, node, transition);
      if (next === undefined) throw new Error(`the record of ${name} does not allow ${transition} by ${node}`);
      return withReplication(volume, next);
    });
  }

  async report(node: string, report: CopyReport, name = 'data'): Promise<void> {
    const annotations = { [copyReportPrefix + copyOn(await this.record(name), node)?.id]: JSON.stringify(report) };
    await this.client.patch(persistentvolumes, { name }, { metadata: { annotations } }, { type: 'merge' });
    await this.advance(1);
  }

  async setConditions(name: string, conditions: NodeCondition[]): Promise<void> {
    await this.client.patch(nodes, { name }, { status: { conditions } }, { type: 'merge', subresource: 'status' });
    await this.advance(1);
  }

  async patchNode(name: string, patch: object): Promise<void> {
    await this.client.patch(nodes, { name }, patch, { type: 'merge' });
    await this.advance(1);
  }
}

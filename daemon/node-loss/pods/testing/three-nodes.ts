import type { Test } from 'tap';
import { isPodActive, isPodReady } from '../../../apimachinery/conditions.ts';
import type { KubernetesObject, Resource } from '../../../apimachinery/resource.ts';
import { type PodFields, workload } from '../../../apimachinery/testing/objects.ts';
import type { Pod } from '../../../apimachinery/types/core-v1.ts';
import { deployments, nodes, pods, services } from '../../../apimachinery/types/resources.ts';
import { objectKey } from '../../../controllers/object-key.ts';
import { TestCluster, type TestClusterOptions } from '../../../controllers/testing/test-cluster.ts';
import { type NodeLoss, nodeLossCondition } from '../../rules/node-loss.ts';
import { type ReplacementReason, replacementPatch, replacementReasonOf } from '../../rules/pod-replacement.ts';

export const writesToShare: PodFields = {
  volumes: [{ name: 'data', nfs: { server: 'nas', path: '/data' } }],
  container: { volumeMounts: [{ name: 'data', mountPath: '/data' }] },
};

/** The nodes a, b and c. The test places each pod, and writes the verdicts. */
export class ThreeNodes extends TestCluster {
  readonly silent = new Set<string>();

  static async start(t: Test, options: Partial<TestClusterOptions> = {}): Promise<ThreeNodes> {
    const names = ['deployment', 'replicaset', 'failover', 'respread', 'node-lifecycle', 'disruption'];
    const controllers = [...names.map((name) => `${name}-controller`), ...(options.controllers ?? [])];
    const cluster = new ThreeNodes({ fastFailover: true, ...options, controllers });
    for (const name of 'abc') cluster.seedNode(name);
    await cluster.start();
    t.teardown(() => cluster.stop());
    return cluster;
  }

  /** Runs the Deployment `web` behind a Service, with a replica on each of the nodes in `places`. */
  async deploy(places: string, spec: object = {}, fields: PodFields = {}): Promise<void> {
    const service = { metadata: { namespace: 'default', name: 'web' }, spec: { selector: { app: 'web' } } };
    if ((await this.all(services)).length === 0) this.client.seed(services, service);
    await this.client.create(deployments, workload('web', { replicas: places.length, ...spec }, fields));
    await this.advance(1);
    for (const name of places) await this.place(name);
  }

  /** Binds a waiting pod. */
  async place(nodeName: string, isReady = true): Promise<void> {
    const pod = await this.podOn(undefined);
    await this.client.update(pods, { ...pod, spec: { ...pod.spec, nodeName } });
    if (isReady) await this.setCondition(pods, pod, { type: 'Ready', status: 'True' });
    await this.advance(1);
  }

  async podOn(nodeName: string | undefined): Promise<Pod> {
    const pod = (await this.all(pods)).find((one) => isPodActive(one) && one.spec.nodeName === nodeName);
    if (pod === undefined) throw new Error(`no pod has the node ${nodeName}: ${await this.layout()}`);
    return pod;
  }

  /** The active pods, such as `a:NodeLost:unready b pending`. */
  async layout(): Promise<string> {
    await this.advance(1);
    const describe = (pod: Pod): string =>
      [pod.spec.nodeName, replacementReasonOf(pod), !isPodReady(pod) && 'unready'].filter(Boolean).join(':');
    const active = (await this.all(pods)).filter(isPodActive);
    return active
      .map((pod) => (pod.spec.nodeName ? describe(pod) : 'pending'))
      .sort()
      .join(' ');
  }

  async request(nodeName: string, reason: ReplacementReason): Promise<void> {
    const pod = await this.podOn(nodeName);
    await this.client.patch(pods, objectKey(pod), replacementPatch(pod, reason), {
      type: 'strategic',
      subresource: 'status',
    });
    await this.settle();
  }

  async cordon(name: string, unschedulable = true): Promise<void> {
    await this.patch(nodes, { name }, { spec: { unschedulable } });
    await this.settle();
  }

  /** Without a `reason`, the node is back. */
  async judge(name: string, reason?: NodeLoss): Promise<void> {
    this.silent[reason ? 'add' : 'delete'](name);
    await this.setCondition(
      nodes,
      { metadata: { name } },
      { type: nodeLossCondition, status: reason ? 'True' : 'False', reason },
    );
  }

  /** Lets time pass, with heartbeats from the nodes that are not silent. */
  async pass(seconds: number): Promise<void> {
    for (let passed = 0; passed < seconds; passed += 5) {
      const heartbeat = { type: 'Ready', status: 'True', lastHeartbeatTime: new Date(this.clock.now()).toISOString() };
      for (const name of 'abc')
        if (!this.silent.has(name)) await this.setCondition(nodes, { metadata: { name } }, heartbeat);
      this.clock.advance(5000);
      await this.settle();
    }
  }

  async setCondition(resource: Resource, object: KubernetesObject, condition: object): Promise<void> {
    const conditions = [{ ...condition, lastTransitionTime: new Date(this.clock.now()).toISOString() }];
    await this.client.patch(
      resource,
      objectKey(object),
      { status: { conditions } },
      { type: 'strategic', subresource: 'status' },
    );
    await this.settle();
  }
}

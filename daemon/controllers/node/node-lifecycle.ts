import { isTooLate } from '../../apimachinery/api-error.ts';
import { operatorOfPod } from '../../apimachinery/balsa/operators.ts';
import { isPodReady } from '../../apimachinery/conditions.ts';
import type { Lease } from '../../apimachinery/types/coordination-v1.ts';
import type { Node, Pod } from '../../apimachinery/types/core-v1.ts';
import { leases, nodes, pods, statefulsets } from '../../apimachinery/types/resources.ts';
import type { Informer } from '../../client/informer.ts';
import type { Logger } from '../../lib/logger.ts';
import { runningTime } from '../../lib/running-time.ts';
import { inTimeSlicesIfLong, timeSlicesIfLong } from '../../lib/time-slices.ts';
import { isOnlyDaemonSilent, isPresumedServing, nodeLossOf, presumedServing } from '../../node-loss/rules/node-loss.ts';
import type { ControllerContext } from '../controller-context.ts';
import { objectKey } from '../object-key.ts';
import { type Assessment, assessNode, type NodeHealth, readinessOf } from './node-health.ts';
import { noScheduleTaints, writeTaints } from './node-taints.ts';
import { NoExecuteTainter } from './noexecute-tainter.ts';
import { lastEndpointTest, markNotReady } from './pod-readiness.ts';
import { readFresh } from './read-fresh.ts';

const monitorKey = 'monitor';
const leaseNamespace = 'kube-node-lease';
/** Each has a copy with the prefix `beta.`, which older charts select. */
const labelsWithBetaCopy = ['kubernetes.io/os', 'kubernetes.io/arch'];

/**
 * Watches over the nodes: marks those Unknown that give no sign of life, and taints them so that nothing is scheduled there
 * (at once) and what runs there is evicted (at a limited rate per zone).
 */
export function startNodeLifecycleController(context: ControllerContext, workers: number): void {
  new NodeLifecycle(context, workers);
}

export function indexPodsByNode(informer: Informer<Pod>): (nodeName: string) => readonly Pod[] {
  informer.addIndex('node', (pod) => [pod.spec?.nodeName ?? '']);
  return (nodeName) => informer.lister.byIndex('node', nodeName);
}

class NodeLifecycle {
  readonly #context: ControllerContext;
  readonly #logger: Logger;
  readonly #nodes;
  readonly #leases;
  readonly #podsOn: (nodeName: string) => readonly Pod[];
  readonly #isLastEndpoint: (pod: Pod) => boolean;
  readonly #hasOperator: (pod: Pod) => boolean;
  /** By UID. */
  readonly #health = new Map<string | undefined, NodeHealth>();
  readonly #tainter: NoExecuteTainter;
  readonly #nowMs: () => number;
  #members: ReadonlyMap<string, Node> = new Map();

  constructor(context: ControllerContext, workers: number) {
    this.#context = context;
    this.#logger = context.logger;
    this.#tainter = new NoExecuteTainter(context);
    this.#nowMs = runningTime(context.clock, context.settings.nodeMonitorPeriodMs);
    const taintQueue = context.reconciler('node_lifecycle_controller', workers, async (name) => {
      const node = this.#nodes.lister.get(name);
      if (node === undefined) return;
      const taints = noScheduleTaints(node, context.now());
      if (taints !== undefined && !(await writeTaints(context.client, node, taints))) taintQueue.addRateLimited(name);
      await this.#copyBetaLabels(node);
    });
    const enqueue = (node: Node): void => taintQueue.add(node.metadata.name ?? '');
    this.#nodes = context.watch(nodes, { onAdd: enqueue, onUpdate: enqueue });
    this.#leases = context.informer(leases);
    this.#podsOn = indexPodsByNode(context.informer(pods));
    this.#isLastEndpoint = lastEndpointTest(context);
    const sets = context.informer(statefulsets);
    this.#hasOperator = (pod) =>
      operatorOfPod(pod, (namespace, name) => sets.lister.get(`${namespace}/${name}`)) !== undefined;
    const monitor = context.reconciler('node_monitor', 1, async () => {
      monitor.addAfter(monitorKey, context.settings.nodeMonitorPeriodMs);
      await this.#monitor();
    });
    monitor.add(monitorKey);
  }

  async #copyBetaLabels(node: Node): Promise<void> {
    const { labels: has = {} } = node.metadata;
    const outdated = labelsWithBetaCopy.filter((key) => has[key] !== undefined && has[key] !== has[`beta.${key}`]);
    if (outdated.length === 0) return;
    const labels = Object.fromEntries(outdated.map((key) => [`beta.${key}`, has[key]]));
    await this.#context.client.patch(nodes, objectKey(node), { metadata: { labels } }, { type: 'merge' });
  }

  async #monitor(): Promise<void> {
    const all = this.#nodes.lister.list();
    const uids = new Set(all.map((node) => node.metadata.uid));
    for (const uid of this.#health.keys()) if (!uids.has(uid)) this.#health.delete(uid);
    await this.#noteMembers(all);
    const checked: Node[] = [];
    const slices = timeSlicesIfLong(all);
    for (let node of all) {
      if (slices?.isOver()) await slices.yield();
      try {
        node = await this.#checkHeartbeat(node);
        if (readinessOf(node) === 'Unknown') await this.#markPodsNotReady(node);
      } catch (err) {
        // One node that cannot be written must not keep the others from being looked after.
        if (!isTooLate(err)) this.#logger.warn({ err, node: node.metadata.name }, 'cannot update node health');
      }
      checked.push(node);
    }
    await this.#tainter.pass(checked);
  }

  /** Tells in events which nodes have come and gone since the last check; at first all have come. */
  async #noteMembers(all: readonly Node[]): Promise<void> {
    const before = this.#members;
    this.#members = new Map(all.map((node) => [node.metadata.name ?? '', node]));
    const tell = (node: Node, reason: string, what: string): void =>
      this.#context.event(nodes, node, 'Normal', reason, `Node ${node.metadata.name} event: ${what}`);
    const added = [...this.#members].filter(([name]) => !before.has(name));
    await inTimeSlicesIfLong(added, ([name, node]) =>
      tell(node, 'RegisteredNode', `Registered Node ${name} in Controller`),
    );
    for (const [name, node] of before)
      if (!this.#members.has(name)) tell(node, 'RemovingNode', `Removing Node ${name} from Controller`);
  }

  /** Marks a silent node Unknown. Returns the node as it is then. */
  async #checkHeartbeat(node: Node): Promise<Node> {
    const { client, logger, settings } = this.#context;
    const { name = '', uid } = node.metadata;
    const assess = (lease: Lease | undefined): Assessment =>
      assessNode(node, lease, this.#health.get(uid), settings, this.#context.now(), this.#nowMs());
    const { health, observed, conditions } = assess(this.#leases.lister.get(`${leaseNamespace}/${name}`));
    this.#health.set(uid, health);
    if (conditions === undefined) return node;
    // The Lease is read from the API, because the cache may be stale while the node is fine.
    if (assess(await readFresh(client, leases, { namespace: leaseNamespace, name })).conditions === undefined)
      return node;
    const status = { ...node.status, conditions };
    const written = await client.update(nodes, { ...node, status }, { subresource: 'status' });
    logger.info({ node: name }, 'node stopped sending heartbeats');
    if (observed === 'True')
      this.#context.event(nodes, node, 'Normal', 'NodeNotReady', `Node ${name} status is now: NodeNotReady`);
    return written;
  }

  /**
   * A silent kubelet cannot take its pods out of service. One that reports NotReady still speaks for them.
   *
   * While the machine answers, a Service's last endpoint probably still serves, so its pod stays Ready. But an operator
   * promotes a standby only once the primary is not Ready, and nobody would report that primary's crash. An operator's
   * pod therefore turns unready, as on Kubernetes, with a reason for which its Service keeps it as the last endpoint.
   */
  async #markPodsNotReady(node: Node): Promise<void> {
    const { client, settings } = this.#context;
    const mayServe = settings.fastFailover && this.#isMachineUp(node);
    const marks = this.#podsOn(node.metadata.name ?? '').flatMap((pod): { pod: Pod; reason?: string }[] => {
      if (!isPodReady(pod) && !isPresumedServing(pod)) return [];
      if (!mayServe || !this.#isLastEndpoint(pod)) return [{ pod }];
      return isPodReady(pod) && this.#hasOperator(pod) ? [{ pod, reason: presumedServing }] : [];
    });
    if (marks.length === 0 || readinessOf(await client.get(nodes, objectKey(node))) !== 'Unknown') return;
    for (const { pod, reason } of marks)
      await markNotReady(this.#context, pod, reason).catch((err: unknown) =>
        this.#logger.warn({ err, ...objectKey(pod) }, 'cannot mark a pod as not ready'),
      );
  }

  #isMachineUp(node: Node): boolean {
    if (nodeLossOf(node) !== undefined) return isOnlyDaemonSilent(node);
    // A balsad that comes back renews its Lease, which ends the verdict, before it reports that it is Ready.
    const seenAt = this.#health.get(node.metadata.uid)?.seenAt ?? -Infinity;
    return this.#nowMs() - seenAt <= this.#context.settings.nodeMonitorGraceMs;
  }
}

// Runs on the leader, and finds out within seconds why a node has stopped renewing its Lease. The
// verdict goes into the Node condition `HeartbeatLost`. The condition `Ready` and the taints keep
// Kubernetes' own times. node-loss/rules/node-loss.ts says what each verdict allows.
//
// 1. When a Lease is late, ask up to five Ready nodes, the witnesses, whether that machine answers
//    their probes. The leader's own node is one of them, or else the leader probes by itself.
// 2. If the leader finds a machine silent, but has no evidence that it is connected itself, declare
//    nothing. So one server with one agent fails over early only where the gateway answers.
// 3. Let verdict.ts weigh the replies. An inquiry that proves nothing changes nothing.
// 4. Write a verdict only when it is due, and a fresh read shows that the Lease is still not
//    renewed.
// 5. Repeat the inquiry at growing intervals of up to 10 s, because a verdict can change.
// 6. Remove the verdict when this leader sees the Lease renewed.
import { isTooLate } from '../../apimachinery/api-error.ts';
import { isNodeReady } from '../../apimachinery/conditions.ts';
import { formatTime } from '../../apimachinery/time.ts';
import type { Lease } from '../../apimachinery/types/coordination-v1.ts';
import type { Node, NodeCondition } from '../../apimachinery/types/core-v1.ts';
import { leases, nodes } from '../../apimachinery/types/resources.ts';
import type { ApiClient } from '../../client/api-client.ts';
import type { Informer, SharedInformers } from '../../client/informer.ts';
import { createWorkQueue, type WorkQueue } from '../../client/work-queue.ts';
import type { Clock } from '../../lib/clock.ts';
import type { Logger } from '../../lib/logger.ts';
import {
  isSuspectedDown,
  lossesAnnotation,
  maxRecordedLosses,
  type NodeLoss,
  nodeLossCondition,
  nodeLossOf,
  recentLossesOf,
  reportsShutdown,
} from '../rules/node-loss.ts';
import type { PathState } from '../rules/reachability.ts';
import { type Inquiry, verdictsOf } from './verdict.ts';
import { maxSuspects } from './witness.ts';

export interface NodeLossOptions {
  readonly client: ApiClient;
  readonly informers: SharedInformers;
  readonly nodeName: string;
  /** Rejects if the witness does not reply. */
  readonly ask: (witness: Node, suspects: readonly string[]) => Promise<readonly PathState[]>;
  /** The probe of a leader that has no Node, and therefore no judge of reachability. */
  readonly probe: (suspect: Node) => Promise<PathState>;
  /** Resolves with whether the gateway of the leader's link answers now. */
  readonly probeGateway: () => Promise<boolean>;
  readonly clock: Clock;
  readonly logger: Logger;
}

/** Times are those of this process: the times in a Lease are never compared, so the nodes' clocks may be wrong. */
interface Heartbeat {
  readonly renewTime: string | undefined;
  /** False until this leader has seen the Lease change. */
  readonly wasRenewed: boolean;
  readonly seenAt: number;
  readonly lateAt: number;
  askAt: number;
  /** When the node was last found to be one of many that are lost. At first, when this leader saw the Lease. */
  amongManyAt: number;
}

interface Suspect {
  readonly node: Node;
  readonly heartbeat: Heartbeat;
}

/**
 * The nodes without a verdict on their machine, and those with one. Each group has inquiries of its own, because an
 * inquiry takes seconds, and reconsidering a node that has long been off must not delay the verdict on the next.
 */
const groups = ['late', 'declared'] as const;
type Group = (typeof groups)[number];

const leaseNamespace = 'kube-node-lease';
/** A kubelet renews its Lease four times within the Lease's duration. */
const lateAfterMs = ({ spec }: Lease): number => ((spec?.leaseDurationSeconds ?? 40) * 1000) / 4 + 500;
/** A new leader asks before the Lease is late by its own count, because the election has already cost time. */
const headStartMs = 2200;
/** A busy node, or one that changes its server, is this late without being reported. */
const daemonSilentAfterMs = 4000;
const askAgainMs = { min: 500, max: 10_000 };
/**
 * After a fault of the network, switch ports come up one by one, and the agents' connections have backed off. This
 * counts from the last inquiry that saw the fault, so the fault may have lasted one pause between inquiries longer.
 */
const reconnectMs = 30_000 + askAgainMs.max;
const maxWitnesses = 5;

const findings: Readonly<Record<NodeLoss, string>> = {
  MachineUnreachable: 'the machine does not answer',
  DaemonSilent: 'the machine answers, so balsad has stopped, hangs or reaches no server',
  ManyNodesUnreachable: 'this and many other machines do not answer',
};

const nameOf = (node: Node): string => node.metadata.name ?? '';

export class NodeLossMonitor {
  readonly #options: NodeLossOptions;
  readonly #nodes: Informer<Node>;
  readonly #heartbeats = new Map<string, Heartbeat>();
  readonly #inquiries: WorkQueue;
  readonly #returns: WorkQueue;
  readonly #subscriptions: (() => void)[];
  #cutOffAt = Number.NEGATIVE_INFINITY;

  constructor(options: NodeLossOptions) {
    const { informers, clock, logger } = options;
    this.#options = options;
    this.#nodes = informers.informer(nodes);
    this.#inquiries = createWorkQueue('node_loss', { clock, logger });
    this.#returns = createWorkQueue('node_return', { clock, logger });
    const onLease = (lease: Lease): void => this.#noteLease(lease);
    const onDelete = ({ metadata }: Lease): void => {
      if (metadata.namespace === leaseNamespace) this.#heartbeats.delete(metadata.name ?? '');
    };
    this.#subscriptions = [
      informers.informer(leases).addHandler({ logger, onAdd: onLease, onUpdate: onLease, onDelete }),
      this.#nodes.addHandler({ logger, onUpdate: (node) => nodeLossOf(node) && this.#returns.add(nameOf(node)) }),
    ];
    this.#inquiries.run((group) => this.#inquire(group as Group).finally(() => this.#planInquiries()), groups.length);
    this.#returns.run((name) => this.#withdrawVerdict(name), 1);
  }

  async stop(): Promise<void> {
    for (const unsubscribe of this.#subscriptions) unsubscribe();
    await Promise.all([this.#inquiries.shutDown(), this.#returns.shutDown()]);
  }

  #noteLease(lease: Lease): void {
    const { namespace, name = '' } = lease.metadata;
    const renewTime = lease.spec?.renewTime;
    const before = this.#heartbeats.get(name);
    if (namespace !== leaseNamespace || (before !== undefined && before.renewTime === renewTime)) return;

    const now = this.#options.clock.elapsed();
    const wasRenewed = before !== undefined;
    const lateAt = now + lateAfterMs(lease);
    const isOwn = name === this.#options.nodeName;
    const askAt = isOwn ? Infinity : lateAt - (wasRenewed ? 0 : headStartMs);
    this.#heartbeats.set(name, { renewTime, wasRenewed, seenAt: now, lateAt, askAt, amongManyAt: now });
    if (!isOwn) for (const group of groups) this.#inquiries.addAfter(group, askAt - now);

    const node = this.#nodes.lister.get(name);
    if (node !== undefined && nodeLossOf(node) !== undefined) this.#returns.add(name);
  }

  #groupOf(name: string): Group {
    const node = this.#nodes.lister.get(name);
    return node !== undefined && isSuspectedDown(node) ? 'declared' : 'late';
  }

  /** A verdict moves its node to the other group, so both groups look. */
  #planInquiries(): void {
    let askAt = Infinity;
    for (const heartbeat of this.#heartbeats.values()) askAt = Math.min(askAt, heartbeat.askAt);
    if (askAt === Infinity) return;

    const delayMs = Math.max(askAgainMs.min, askAt - this.#options.clock.elapsed());
    for (const group of groups) this.#inquiries.addAfter(group, delayMs);
  }

  /** Returns the nodes that have waited longest for an inquiry, and sets the time of their next one. */
  #takeSuspects(group: Group, now: number): Suspect[] {
    // All that are late are asked about together, so that a mass failure is seen as one.
    const due = [...this.#heartbeats].filter(
      ([name, { askAt, lateAt }]) =>
        name !== this.#options.nodeName && Math.min(askAt, lateAt) <= now && this.#groupOf(name) === group,
    );
    if (!due.some(([, { askAt }]) => askAt <= now)) return [];
    due.sort(([, a], [, b]) => a.askAt - b.askAt);

    const suspects: Suspect[] = [];
    for (const [name, heartbeat] of due) {
      if (suspects.length === maxSuspects) break;
      const node = this.#nodes.lister.get(name);
      heartbeat.askAt = now + Math.min((now - heartbeat.lateAt) / 2, askAgainMs.max);
      if (node !== undefined) suspects.push({ node, heartbeat });
    }
    return suspects;
  }

  async #inquire(group: Group): Promise<void> {
    const { probeGateway, clock, logger } = this.#options;
    const suspects = this.#takeSuspects(group, clock.elapsed());
    if (suspects.length === 0) return;

    const [hadGateway, inquiry] = await Promise.all([probeGateway(), this.#askAbout(suspects)]);

    // To a leader that is cut off, every other machine is silent. So silence counts only with evidence that the leader
    // was connected meanwhile: another node has testified, or the gateway has answered before and after the probes.
    const isAnySilent = inquiry.testimonies.some(({ leader }) => leader === 'silent');
    if (isAnySilent && !inquiry.hasOtherTestified && !(hadGateway && (await probeGateway()))) {
      if (clock.elapsed() - this.#cutOffAt > reconnectMs)
        logger.warn(
          "neither another node nor the gateway answers this server, so Kubernetes' times apply to lost nodes",
        );
      this.#cutOffAt = clock.elapsed();
      return;
    }

    const verdicts = verdictsOf(inquiry);
    for (const [index, suspect] of suspects.entries())
      await this.#declare(suspect, verdicts[index], inquiry.probers).catch((err: unknown) => {
        if (!isTooLate(err)) logger.warn({ err, node: nameOf(suspect.node) }, 'cannot record that a node is silent');
      });
  }

  async #askAbout(suspects: readonly Suspect[]): Promise<Inquiry & { probers: string[]; hasOtherTestified: boolean }> {
    const { nodeName, ask, probe, logger } = this.#options;
    const names = suspects.map(({ node }) => nameOf(node));
    const allNodes = this.#nodes.lister.list();
    const eligible = allNodes.filter(
      (node) => isNodeReady(node) && !isSuspectedDown(node) && !names.includes(nameOf(node)),
    );
    const witnesses = chooseWitnesses(eligible, nodeName);

    const replies = new Map<string, readonly PathState[]>();
    const asked = witnesses.map((witness) =>
      ask(witness, names).then(
        (states) => replies.set(nameOf(witness), states),
        (err: unknown) => logger.debug({ err, node: nameOf(witness) }, 'a witness does not reply'),
      ),
    );
    const isLeaderWitness = witnesses.some((witness) => nameOf(witness) === nodeName);
    const probed = await Promise.all(isLeaderWitness ? [] : suspects.map(({ node }) => probe(node)));
    await Promise.all(asked);

    const own = replies.get(nodeName) ?? probed;
    return {
      testimonies: suspects.map(({ node }, index) => ({
        node,
        leader: own[index] ?? 'unknown',
        witnesses: [...replies.values()].map((reply) => reply[index]!),
        isLeaderWitness,
      })),
      allNodes,
      witnesses: { eligible: eligible.length, asked: witnesses.length, missing: witnesses.length - replies.size },
      probers: [...new Set([nodeName, ...replies.keys()])].sort(),
      hasOtherTestified: [...replies].some(
        ([name, reply]) => name !== nodeName && reply.some((state) => state !== 'unknown'),
      ),
    };
  }

  /**
   * When the node may get this verdict. No verdict is due before the Lease is late.
   *
   * - `ManyNodesUnreachable` only steers traffic, so it waits for nothing else.
   * - `DaemonSilent` waits a little longer, because a busy node can be late.
   * - After the leader was cut off, a node that it has not heard from since gets `reconnectMs`
   *   before its first verdict of `DaemonSilent`, and before `MachineUnreachable`.
   * - A node that was one of many also gets `reconnectMs` before it counts as lost alone.
   */
  #dueAt({ node, heartbeat: { seenAt, lateAt, amongManyAt } }: Suspect, loss: NodeLoss): number {
    const reconnectedAt = seenAt <= this.#cutOffAt ? this.#cutOffAt + reconnectMs : lateAt;
    switch (loss) {
      case 'ManyNodesUnreachable':
        return lateAt;
      case 'DaemonSilent':
        return Math.max(lateAt + daemonSilentAfterMs, isSuspectedDown(node) ? lateAt : reconnectedAt);
      case 'MachineUnreachable':
        return Math.max(lateAt, reconnectedAt, isSuspectedDown(node) ? amongManyAt + reconnectMs : lateAt);
    }
  }

  async #declare(suspect: Suspect, loss: NodeLoss | undefined, probers: readonly string[]): Promise<void> {
    const { node, heartbeat } = suspect;
    const { client, clock, logger } = this.#options;
    const name = nameOf(node);
    if (loss === 'ManyNodesUnreachable') heartbeat.amongManyAt = clock.elapsed();
    if (loss === undefined || loss === nodeLossOf(node) || clock.elapsed() < this.#dueAt(suspect, loss)) return;

    // The cache may be stale while the node is fine.
    const lease = await client.get(leases, { namespace: leaseNamespace, name });
    if (lease.spec?.renewTime !== heartbeat.renewTime) return;

    const message = `The Lease is late, and ${findings[loss]} (probed from ${probers.join(', ')}).`;
    const time = formatTime(new Date(clock.now()));
    const times = { lastHeartbeatTime: time, lastTransitionTime: time };
    await this.#write(name, [{ type: nodeLossCondition, status: 'True', reason: loss, message, ...times }]);
    logger.warn({ node: name, probers }, `a node's Lease is late, and ${findings[loss]}`);
  }

  async #withdrawVerdict(name: string): Promise<void> {
    const node = this.#nodes.lister.get(name);
    const heartbeat = this.#heartbeats.get(name);
    const isBack = heartbeat?.wasRenewed && this.#options.clock.elapsed() < heartbeat.lateAt;
    if (!isBack || node === undefined || nodeLossOf(node) === undefined) return;

    await this.#write(name, []);
    this.#options.logger.info({ node: name }, 'a silent node renews its Lease again');
  }

  async #write(name: string, verdict: readonly NodeCondition[]): Promise<void> {
    const { client, clock } = this.#options;
    const node = await client.get(nodes, { name });
    const others = node.status?.conditions?.filter(({ type }) => type !== nodeLossCondition) ?? [];
    // Scripts read the last condition as Ready.
    const status = { ...node.status, conditions: [...verdict, ...others] };
    const metadata = verdict[0]?.reason === 'MachineUnreachable' ? withLoss(node, clock.now()) : node.metadata;
    await client.update(nodes, { ...node, metadata, status }, { subresource: 'status' });
  }
}

/** Records the loss, by which the health rules see that a node flaps. Maintenance and a reboot do not count. */
function withLoss(node: Node, now: number): Node['metadata'] {
  if (nodeLossOf(node) !== undefined || node.spec?.unschedulable || reportsShutdown(node)) return node.metadata;
  const losses = [...recentLossesOf(node, now), formatTime(new Date(now))].slice(-maxRecordedLosses);
  return { ...node.metadata, annotations: { ...node.metadata.annotations, [lossesAnnotation]: losses.join() } };
}

/** The leader's own node, and others at random, so that no agent is always asked. */
function chooseWitnesses(candidates: readonly Node[], ownName: string): Node[] {
  const ranked = candidates.map((node) => ({ node, rank: nameOf(node) === ownName ? -1 : Math.random() }));
  ranked.sort((a, b) => a.rank - b.rank);
  return ranked.slice(0, maxWitnesses).map(({ node }) => node);
}

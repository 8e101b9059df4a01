import { unlessNotFound } from '../../apimachinery/api-error.ts';
import { duplicateConditionOf, duplicateConditionType } from '../../apimachinery/balsa/duplicate-node.ts';
import { internalIpsOf } from '../../apimachinery/node-addresses.ts';
import { formatTime } from '../../apimachinery/time.ts';
import type { Node, NodeCondition } from '../../apimachinery/types/core-v1.ts';
import { leases, nodes } from '../../apimachinery/types/resources.ts';
import type { ApiClient } from '../../client/api-client.ts';
import type { Logger } from '../../lib/logger.ts';

const leasePollMs = 2000;
/** A kubelet renews its Lease every 10 s. */
const renewalTimeoutMs = 14_000;
/** After this long without a heartbeat, either machine takes the other for gone. */
const goneAfterMs = 60_000;
/** The address of the duplicate, while the condition is true. */
const duplicateAnnotation = 'balsa.io/duplicate-machine';

export interface DuplicateMachineOptions {
  readonly client: ApiClient;
  readonly nodeName: string;
  readonly nodeIp: string;
  readonly bootId: string;
  readonly now: () => number;
  readonly sleep: (ms: number, signal?: AbortSignal) => Promise<void>;
  readonly logger: Logger;
}

/** The Node is another machine's. The kubelet has to restart, and waits at its start. */
export class DuplicateMachineError extends Error {
  override readonly name = 'DuplicateMachineError';
}

const messageAbout = (address: string): string =>
  `the machine at ${address} has the name and keys of a running node, as a clone does: run balsad --clean --keep-volumes there, and join it with a --node-name of its own`;

const heartbeatOf = (node: Node): string | null | undefined =>
  node.status?.conditions?.find(({ type }) => type === 'Ready')?.lastHeartbeatTime;

/** Keeps two machines with one identity from sharing a Node: the first keeps it, and a condition names the second. */
export class DuplicateMachineGuard {
  readonly #options: DuplicateMachineOptions;
  /** The Node as it last was with this machine's address. */
  #own: Node | undefined;
  #duplicate: { readonly heartbeat: string | null | undefined; readonly seenAt: number } | undefined;

  constructor(options: DuplicateMachineOptions) {
    this.#options = options;
  }

  /** Resolves once no other machine renews the Node's Lease. A new address within one boot does not wait. */
  async waitUntilFree(first: Node, signal?: AbortSignal): Promise<void> {
    const { client, nodeName, nodeIp, bootId } = this.#options;
    for (let node = first; this.#foreignAddress(node) !== undefined;) {
      const isNamed = this.#isNamed(node);
      if (!isNamed && node.status?.nodeInfo?.bootID === bootId) return;
      if (!(await this.#isLeaseRenewed(isNamed, signal))) return;
      node = await this.#announce(await client.get(nodes, { name: nodeName }), nodeIp);
    }
  }

  /** Notes a Node that this kubelet has written. */
  remember(node: Node): void {
    this.#own = node;
  }

  /** Sets or clears the condition of a freshly read Node, and returns the Node. Throws if this machine is the duplicate. */
  async check(node: Node): Promise<Node> {
    const other = this.#foreignAddress(node);
    if (other !== undefined && this.#own !== undefined) {
      if (this.#isNamed(node)) throw new DuplicateMachineError(messageAbout(this.#options.nodeIp));
      // Only a second kubelet changes the heartbeat too. Other writers of the addresses do not.
      if (heartbeatOf(node) !== heartbeatOf(this.#own)) return this.#announce(node, other);
    }
    const condition = duplicateConditionOf(node);
    if (condition === undefined) return node;
    const [now, heartbeat] = [this.#options.now(), condition.lastHeartbeatTime];
    if (this.#duplicate === undefined || this.#duplicate.heartbeat !== heartbeat)
      this.#duplicate = { heartbeat, seenAt: now };
    const hasTakenOver = other !== undefined && this.#isNamed(node);
    if (!hasTakenOver && now - this.#duplicate.seenAt < goneAfterMs) return node;
    return this.#patch({ status: 'False', reason: 'DuplicateGone', message: 'one machine runs as this node' }, null);
  }

  #foreignAddress(node: Node): string | undefined {
    const addresses = internalIpsOf(node);
    return addresses.includes(this.#options.nodeIp) ? undefined : addresses[0];
  }

  /** For a Node with another machine's address. */
  #isNamed(node: Node): boolean {
    const named = node.metadata.annotations?.[duplicateAnnotation];
    return duplicateConditionOf(node) !== undefined && named === this.#options.nodeIp;
  }

  async #isLeaseRenewed(isNamed: boolean, signal?: AbortSignal): Promise<boolean> {
    const { now, sleep } = this.#options;
    const first = await this.#renewTime();
    if (!isNamed && (first === undefined || now() - Date.parse(first) > goneAfterMs)) return false;
    for (let waitedMs = 0; waitedMs < (isNamed ? goneAfterMs : renewalTimeoutMs); waitedMs += leasePollMs) {
      await sleep(leasePollMs, signal);
      if ((await this.#renewTime()) !== first) return true;
    }
    return false;
  }

  async #renewTime(): Promise<string | undefined> {
    const { client, nodeName: name } = this.#options;
    const lease = await unlessNotFound(client.get(leases, { namespace: 'kube-node-lease', name }));
    return lease?.spec?.renewTime;
  }

  #announce(node: Node, address: string): Promise<Node> {
    const message = messageAbout(address);
    this.#options.logger.error(message);
    const since = duplicateConditionOf(node)?.lastTransitionTime;
    return this.#patch({ status: 'True', reason: 'SameNameAndKeys', message }, address, since);
  }

  #patch(text: Omit<NodeCondition, 'type'>, address: string | null, since?: string | null): Promise<Node> {
    const { client, nodeName: name, now } = this.#options;
    const time = formatTime(new Date(now()));
    const conditions = [
      { type: duplicateConditionType, ...text, lastHeartbeatTime: time, lastTransitionTime: since ?? time },
    ];
    const patch = { metadata: { annotations: { [duplicateAnnotation]: address } }, status: { conditions } };
    return client.patch(nodes, { name }, patch, { type: 'strategic', subresource: 'status' });
  }
}

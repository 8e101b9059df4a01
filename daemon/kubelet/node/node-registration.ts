import { isApiError, isRefusedByWebhook } from '../../apimachinery/api-error.ts';
import {
  type ComponentReport,
  componentsAnnotation,
  lastComponentReportOf,
} from '../../apimachinery/balsa/component-report.ts';
import { settingOverridesAnnotation } from '../../apimachinery/balsa/setting-overrides.ts';
import { isNodeReady } from '../../apimachinery/conditions.ts';
import { previousPodCidrsAnnotation } from '../../apimachinery/node-addresses.ts';
import type { Node, NodeStatus, Taint } from '../../apimachinery/types/core-v1.ts';
import { nodes } from '../../apimachinery/types/resources.ts';
import type { ApiClient, ObjectReader } from '../../client/api-client.ts';
import { unlessAborted } from '../../lib/bounded-wait.ts';
import type { Logger } from '../../lib/logger.ts';
import { Mutex } from '../../lib/mutex.ts';
import { retry } from '../../lib/retry.ts';
import { guarded, reportUncaught } from '../../lib/uncaught-errors.ts';
import { freeSpaceAnnotation } from '../../volumes/directories/rules/free-space.ts';
import { localPathRootAnnotation } from '../../volumes/directories/rules/volume.ts';
import type { FreeSpaceReport } from '../../volumes/entries/node/index.ts';
import { drbdAnnotation } from '../../volumes/replication/rules/report.ts';
import type { KubeletEvents } from '../events.ts';
import type { WatchedObjects } from '../watched-objects.ts';
import {
  type CloudOptions,
  cloudAddresses,
  cloudAnnotations,
  cloudAnnotationsPatch,
  newNodeSpec,
  unappliedCloudOption,
} from './cloud-provider.ts';
import { ComponentReporter } from './component-reporter.ts';
import { DuplicateMachineError, type DuplicateMachineGuard } from './duplicate-machine.ts';
import { architecture } from './host-facts.ts';
import { differs, type NodeFacts, nodeStatus } from './node-status.ts';
import type { PodRanges } from './pod-ranges.ts';

/** Until the node is ready and whenever something changed about it, changes are reported this soon. */
const quickCheckMs = 100;
/** While a change of a component waits to be confirmed. */
const settlingCheckMs = 3000;
const retryMs = 1000;
/** Written at least this often, changed or not. */
const reportMs = 5 * 60_000;

export interface RegistrationOptions {
  readonly client: ApiClient;
  readonly objects: WatchedObjects;
  readonly nodeName: string;
  /** Between two checks of a Ready node's status. */
  readonly checkMs: number;
  /** null: the node shall not have it. */
  readonly labels: Readonly<Record<string, string | null>>;
  /** Set only on a new Node, like the taints. */
  readonly annotations: Readonly<Record<string, string>>;
  readonly settingOverrides?: (() => string | undefined) | undefined;
  readonly componentReport?: (() => ComponentReport) | undefined;
  readonly taints: readonly Taint[];
  readonly localPathRoot: string;
  /** Absent on a node that has no disk of its own. */
  readonly room?: Pick<FreeSpaceReport, 'annotationFor'> | undefined;
  /** Whether the node can hold a copy of a replicated volume, as its annotation says it. */
  readonly drbd?: (() => Promise<string>) | undefined;
  readonly cloud: CloudOptions;
  readonly facts: () => Promise<NodeFacts>;
  readonly podRanges: PodRanges;
  readonly duplicates: DuplicateMachineGuard | undefined;
  /** Someone had deleted the Node, and it is there again. */
  readonly onNew?: () => void;
  readonly events: KubeletEvents;
  readonly logger: Logger;
}

/** Makes the Node object of this node, and keeps its status. */
export class NodeRegistration {
  readonly #options: RegistrationOptions;
  readonly #watched: ObjectReader;
  #node: Node | undefined;
  #notReadyChecks = 0;
  #reportedAt = Number.NEGATIVE_INFINITY;
  #timer: NodeJS.Timeout | undefined;
  /** A report asks the runtime and the disks, and a stop does not wait for their answers. */
  readonly #stopping = new AbortController();
  /** False while the Node may be another machine's. */
  #isOurs = false;
  #areOptionsApplied = false;
  readonly #reports = new Mutex();
  readonly #components = new ComponentReporter();

  constructor(options: RegistrationOptions) {
    this.#options = options;
    this.#watched = options.objects.reader(options.client);
  }

  get node(): Node | undefined {
    return this.#node;
  }

  /**
   * Resolves once the Node exists and its first status is written.
   *
   * A write to an existing Node that a webhook refuses is left to the periodic report. The webhook's
   * server may be a pod of this node, which cannot run before the kubelet has started.
   */
  async start(signal?: AbortSignal): Promise<void> {
    const postpone = (err: unknown): void => {
      if (!isRefusedByWebhook(err)) throw err;
      this.#options.logger.warn({ err }, 'a webhook refuses a change of the Node; starting the pods meanwhile');
    };
    const attempt = async (): Promise<void> => {
      await this.#register(signal);
      await this.#applyOptions().catch(postpone);
      this.#isOurs = true;
      this.#options.events.node('Normal', 'Starting', 'Starting kubelet.');
      await this.#report().catch(postpone);
      this.#tellStart();
      this.#warnOfMissingTaints();
    };
    await retry(attempt, {
      intervalMs: retryMs,
      signal,
      onRetry: (err) => {
        signal?.throwIfAborted();
        // The API may be further away than this process: it will come.
        this.#options.logger.warn({ err, node: this.#options.nodeName }, 'cannot register the node; trying again');
      },
    });
    this.#schedule();
  }

  async stop(): Promise<void> {
    this.#stopping.abort();
    clearTimeout(this.#timer);
    await this.#reports.idle();
  }

  /** Something about the node changed: report it now. Resolves when that has been tried. */
  refresh(): Promise<void> {
    clearTimeout(this.#timer);
    return this.#run();
  }

  #isReady(): boolean {
    if (this.#options.podRanges.problem !== undefined) return false;
    return isNodeReady(this.#node);
  }

  #schedule(): void {
    if (this.#stopping.signal.aborted) return;
    clearTimeout(this.#timer);
    this.#notReadyChecks = this.#isReady() ? 0 : this.#notReadyChecks + 1;
    // A node may be NotReady for long, as when it has no CNI network yet.
    const whileNotReady = this.#notReadyChecks > 100 ? retryMs : quickCheckMs;
    const whileReady = this.#components.isSettling ? settlingCheckMs : this.#options.checkMs;
    this.#timer = setTimeout(
      guarded(this.#options.logger, () => this.#run()),
      this.#isReady() ? whileReady : whileNotReady,
    );
    this.#timer.unref();
  }

  #run(): Promise<void> {
    if (!this.#isOurs) return Promise.resolve();
    return this.#reports.run(() =>
      this.#report()
        .then(() => (this.#areOptionsApplied ? undefined : this.#applyOptions()))
        .catch((err: unknown) => {
          if (err instanceof DuplicateMachineError) {
            this.#isOurs = false;
            reportUncaught(this.#options.logger, { err, origin: 'unhandled rejection' });
          } else if (!this.#stopping.signal.aborted)
            this.#options.logger.warn({ err }, "cannot write the node's status");
        })
        .then(() => this.#schedule()),
    );
  }

  #wantedLabels(): Record<string, string | null> {
    const arch = architecture();
    return {
      ...this.#options.labels,
      'beta.kubernetes.io/arch': arch,
      'beta.kubernetes.io/os': 'linux',
      'kubernetes.io/arch': arch,
      'kubernetes.io/os': 'linux',
      'kubernetes.io/hostname': this.#options.nodeName,
    };
  }

  #newNodeLabels(): Record<string, string> {
    return Object.fromEntries(
      Object.entries(this.#wantedLabels()).filter((label): label is [string, string] => label[1] !== null),
    );
  }

  /** A Node that another has created lacks the node's own labels until they are written. No pod may be refused for that. */
  withOwnLabels(node: Node | undefined): Node | undefined {
    if (node === undefined || this.#areOptionsApplied) return node;
    return { ...node, metadata: { ...node.metadata, labels: { ...node.metadata.labels, ...this.#newNodeLabels() } } };
  }

  #volumeAnnotations(): Record<string, string> {
    return {
      [localPathRootAnnotation]: this.#options.localPathRoot,
      // compat(0.6.0): Without these two, that release requests no directory on this node, and gives it no volume jobs.
      'balsa.io/local-path-identities': 'true',
      'balsa.io/volume-jobs': '2',
    };
  }

  async #register(signal?: AbortSignal): Promise<void> {
    await this.#readOrCreate(signal);
    const uid = this.#node?.metadata.uid;
    if (uid !== undefined) this.#options.events.setNodeUid?.(uid);
  }

  async #readOrCreate(signal?: AbortSignal): Promise<void> {
    const { client, nodeName, taints, cloud, podRanges, duplicates, logger } = this.#options;
    this.#areOptionsApplied = false;
    try {
      const node = await client.get(nodes, { name: nodeName });
      if (!this.#isOurs) await duplicates?.waitUntilFree(node, signal);
      this.#node = node;
      return;
    } catch (error) {
      if (!isApiError(error, 'NotFound')) throw error;
    }
    const previous = podRanges.configured().join();
    const node: Node = {
      apiVersion: 'v1',
      kind: 'Node',
      metadata: {
        name: nodeName,
        labels: this.#newNodeLabels(),
        annotations: {
          'volumes.kubernetes.io/controller-managed-attach-detach': 'true',
          ...this.#volumeAnnotations(),
          ...this.#options.annotations,
          ...cloudAnnotations(cloud),
          ...(previous === '' ? {} : { [previousPodCidrsAnnotation]: previous }),
        },
      },
      spec: newNodeSpec(cloud, taints),
      status: nodeStatus({ ...(await this.#options.facts()), components: this.#componentReport(undefined) }, {}),
    };
    try {
      this.#node = await client.create(nodes, node);
      duplicates?.remember(this.#node);
      logger.info({ node: nodeName }, 'registered the node');
    } catch (error) {
      if (!isApiError(error, 'AlreadyExists')) throw error;
      this.#node = await client.get(nodes, { name: nodeName });
    }
  }

  async #applyOptions(): Promise<void> {
    const { client, nodeName: name } = this.#options;
    const present = this.#node?.metadata;
    const annotations = this.#volumeAnnotations();
    const labels = Object.entries(this.#wantedLabels()).filter(
      ([key, value]) => (present?.labels?.[key] ?? null) !== value,
    );
    if (
      labels.length > 0 ||
      Object.entries(annotations).some(([key, value]) => present?.annotations?.[key] !== value)
    ) {
      const metadata = { labels: Object.fromEntries(labels), annotations };
      this.#node = await client.patch(nodes, { name }, { metadata }, { type: 'merge' });
    }
    await this.#applyCloudOptions();
    this.#areOptionsApplied = true;
  }

  async #applyCloudOptions(): Promise<void> {
    const { client, nodeName: name, cloud, events, logger } = this.#options;
    if (this.#node === undefined) return;
    const unapplied = unappliedCloudOption(cloud, this.#node);
    if (unapplied !== undefined) {
      logger.warn(unapplied);
      events.node('Warning', 'CloudOptionNotApplied', unapplied);
    }
    if (cloud.providerId && !this.#node.spec?.providerID)
      this.#node = await client.patch(nodes, { name }, { spec: { providerID: cloud.providerId } }, { type: 'merge' });
  }

  #componentReport(node: Node | undefined): ComponentReport | undefined {
    const observed = this.#options.componentReport?.();
    return observed && this.#components.next(observed, node && lastComponentReportOf(node), performance.now());
  }

  /** The patch that brings the Node's annotations up to date; undefined if they are. */
  async #annotationsPatch(node: Node, components: ComponentReport | undefined): Promise<object | undefined> {
    const overrides = this.#options.settingOverrides?.();
    const room = await this.#options.room?.annotationFor(node);
    const drbd = await this.#options.drbd?.();
    const report = JSON.stringify({ ...components, holdsSuccessors: true });
    const reported = node.metadata.annotations?.[componentsAnnotation];
    const annotations = {
      ...((components || reported === undefined) && reported !== report && { [componentsAnnotation]: report }),
      ...cloudAnnotationsPatch(this.#options.cloud, node)?.metadata.annotations,
      ...(node.metadata.annotations?.[settingOverridesAnnotation] !== overrides && {
        [settingOverridesAnnotation]: overrides ?? null,
      }),
      ...(room !== undefined && { [freeSpaceAnnotation]: room }),
      ...(drbd !== undefined && node.metadata.annotations?.[drbdAnnotation] !== drbd && { [drbdAnnotation]: drbd }),
    };
    return Object.keys(annotations).length === 0 ? undefined : { metadata: { annotations } };
  }

  async #report(): Promise<void> {
    const { client, objects, nodeName, cloud, podRanges, duplicates, events } = this.#options;
    const facts = await unlessAborted(this.#options.facts(), this.#stopping.signal);
    try {
      // Others write conditions too, such as Unknown while no sign of life got through.
      const read = await this.#watched.get(nodes, { name: nodeName });
      const node = (await duplicates?.check(read)) ?? read;
      const rangeProblem = podRanges.check(node);
      const old = node.status ?? {};
      const addresses = cloudAddresses(cloud, node) ?? facts.addresses;
      const components = this.#componentReport(node);
      // In one write with the heartbeat, by which a duplicate machine is recognized.
      const annotations = await unlessAborted(this.#annotationsPatch(node, components), this.#stopping.signal);
      const next = nodeStatus({ ...facts, addresses, components, problem: facts.problem ?? rangeProblem }, old);
      this.#node = node;
      if (!annotations && !differs(old, next) && performance.now() - this.#reportedAt < reportMs) return;
      this.#node = await client.patch(
        nodes,
        { name: nodeName },
        { ...annotations, ...patchOf(old, next) },
        {
          type: 'strategic',
          subresource: 'status',
        },
      );
      objects.wrote(nodes, this.#node);
      duplicates?.remember(this.#node);
      this.#reportedAt = performance.now();
      this.#tell(old, next);
    } catch (error) {
      if (!isApiError(error, 'NotFound')) throw error;
      // Someone deleted the Node: a kubelet that lives registers again.
      await this.#register();
      if (this.#node !== undefined) objects.wrote(nodes, this.#node);
      this.#options.onNew?.();
      const advice = `to remove it for good, run: balsactl node remove ${nodeName}`;
      events.node('Warning', 'RegisteredAgain', `The Node was deleted while balsad runs on it; ${advice}`);
      // It has no pod CIDR yet.
      if (this.#node !== undefined) podRanges.check(this.#node);
    }
  }

  /** A kubelet that starts says how it finds its node. */
  #tellStart(): void {
    const { events } = this.#options;
    const conditions = this.#node?.status?.conditions?.filter(({ type }) => type !== 'Ready');
    this.#tell({}, { conditions: conditions ?? [] });
    events.node('Normal', 'NodeAllocatableEnforced', 'Updated Node Allocatable limit across pods');
  }

  /** A node may not change its own taints, so those of `--node-taint` reach only a new Node. */
  #warnOfMissingTaints(): void {
    const { taints, nodeName, events, logger } = this.#options;
    const textOf = ({ key, value, effect }: Taint): string => `${key}${value ? `=${value}` : ''}:${effect}`;
    const present = this.#node?.spec?.taints?.map(textOf) ?? [];
    const missing = taints.map(textOf).filter((taint) => !present.includes(taint));
    if (missing.length === 0) return;
    const command = `kubectl taint node ${nodeName} --overwrite ${missing.join(' ')}`;
    const message = `--node-taint applies only when a node first registers; to add what is missing, run: ${command}`;
    logger.warn(message);
    events.node('Warning', 'TaintsNotApplied', message);
  }

  /** Events for what changed about the node. */
  #tell(old: NodeStatus, next: NodeStatus): void {
    const { events, nodeName } = this.#options;
    const reasons: Readonly<Record<string, readonly [string, string]>> = {
      Ready: ['NodeReady', 'NodeNotReady'],
      MemoryPressure: ['NodeHasInsufficientMemory', 'NodeHasSufficientMemory'],
      DiskPressure: ['NodeHasDiskPressure', 'NodeHasNoDiskPressure'],
      PIDPressure: ['NodeHasInsufficientPID', 'NodeHasSufficientPID'],
    };
    for (const { type, status } of next.conditions ?? []) {
      const [whenTrue, whenFalse] = reasons[type] ?? [];
      const before = old.conditions?.find((condition) => condition.type === type)?.status;
      if (before === status || whenTrue === undefined || whenFalse === undefined) continue;
      const reason = status === 'True' ? whenTrue : whenFalse;
      events.node('Normal', reason, `Node ${nodeName} status is now: ${reason}`);
    }
  }
}

/** Returns the merge patch that turns the map `old` into `next`, including deletions. */
function changesOf(old: Readonly<Record<string, string>> = {}, next: Readonly<Record<string, string>> = {}): object {
  const gone = Object.keys(old).filter((name) => !(name in next));
  return { ...next, ...Object.fromEntries(gone.map((name) => [name, null])) };
}

/** Builds the status patch. Changed addresses are replaced whole, because merging them by type would keep removed ones. */
function patchOf(old: NodeStatus, next: NodeStatus): object {
  const changed = Object.entries(next).filter(
    ([key, value]) => key === 'conditions' || JSON.stringify(old[key as keyof NodeStatus]) !== JSON.stringify(value),
  );
  const gone = Object.keys(old).filter((key) => !(key in next));
  const status: Record<string, unknown> = Object.fromEntries([...changed, ...gone.map((key) => [key, null])]);
  for (const name of ['capacity', 'allocatable'] as const) {
    if (name in status) status[name] = changesOf(old[name], next[name]);
  }
  if (Array.isArray(status['addresses'])) status['addresses'] = [{ $patch: 'replace' }, ...status['addresses']];
  return { status };
}

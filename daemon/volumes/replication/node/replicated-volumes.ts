// The replicated volumes of a node. The kubelet loads this code when it meets the first of them.

import { setMaxListeners } from 'node:events';
import { hasStarted } from '../../../apimachinery/claim-users.ts';
import type { Node, PersistentVolume, Pod } from '../../../apimachinery/types/core-v1.ts';
import { nodes } from '../../../apimachinery/types/resources.ts';
import type { Lister, SharedInformers } from '../../../client/informer.ts';
import { createSharedInformers } from '../../../client/shared-informers.ts';
import { within } from '../../../lib/bounded-wait.ts';
import { pollUntil } from '../../../lib/retry.ts';
import { inBackground } from '../../../lib/uncaught-errors.ts';
import { copyOn, replicationOf } from '../rules/record.ts';
import { copiesBeside } from './copy-files.ts';
import { watchDevices } from './drbd/watch.ts';
import { fromServer, type NodeContext, type ReplicationOptions } from './node-context.ts';
import { type OnWaiting, podStopTimeoutMs, waitForOtherCopies, waitForSwitches } from './shutdown-waits.ts';
import { stopCopiesAtShutdown } from './stop-copies.ts';
import { Verifications } from './verification.ts';
import { VolumeLoop } from './volume-loop.ts';

/** A promotion or a new volume takes a moment, which is worth neither a pod's warning nor a job's failure. */
const mountWaitMs = { pod: 20_000, job: 120_000 };
const mountPollMs = 200;
const stopTimeoutMs = 2000;

export class ReplicatedVolumes {
  readonly #context: NodeContext;
  readonly #stopping = new AbortController();
  readonly #loops = new Map<string, VolumeLoop>();
  readonly #running = new Set<Promise<void>>();
  readonly #verifications = new Verifications();
  readonly #informers: SharedInformers;
  #nodes: Promise<Lister<Node>> | undefined;
  #deviceWatch: AbortController | undefined;

  constructor(options: ReplicationOptions) {
    this.#context = { ...options, signal: this.#stopping.signal, nodeNamed: (name) => this.#nodeNamed(name) };
    this.#informers = createSharedInformers(options.nodesClient ?? options.client, options.logger);
    setMaxListeners(0, this.#stopping.signal);
  }

  /** Starts the volume's loop, unless it runs. */
  follow(name: string): VolumeLoop {
    const known = this.#loops.get(name);
    if (known !== undefined) return known;

    const loop = new VolumeLoop(name, this.#context, this.#verifications);
    this.#loops.set(name, loop);
    if (this.#context.offline || this.#stopping.signal.aborted) return loop;

    this.#watchDevices();
    const running = loop.run().finally(() => {
      this.#running.delete(running);
      this.#loops.delete(name);
      if (this.#loops.size === 0) this.#deviceWatch?.abort();
    });
    this.#running.add(running);
    inBackground(this.#context.logger, running);
    return loop;
  }

  /** Finds the copies that the record may have lost while balsad was stopped. Their devices may still be up. */
  async followCopiesAt(name: string, path: string): Promise<void> {
    for (const files of await copiesBeside(path, this.#context.signal)) this.follow(name).runnerOf(files);
  }

  wake(name: string): void {
    this.#loops.get(name)?.wake();
  }

  /** Rejects unless this node has the volume mounted. Returns the check for the start of each container. */
  async admit(volume: PersistentVolume, pod: Pod, signal?: AbortSignal): Promise<() => Promise<void>> {
    const { offline } = this.#context;
    const { loop, runner } = this.#primaryOf(volume);
    const uid = pod.metadata.uid ?? '';
    const timeoutMs = offline || hasStarted(pod) ? 0 : mountWaitMs.pod;
    if (!(await pollUntil(() => runner.gate.admitPod(uid), { intervalMs: mountPollMs, timeoutMs, signal }))) {
      const unconfirmed = offline && "no server has confirmed that this node's copy is current";
      const cause = unconfirmed ?? loop.problem ?? runner.problem ?? 'see balsactl volume list';
      throw new Error(`the replicated volume is not ready on this node: ${cause}`);
    }
    return () =>
      runner.gate.checkStart(uid).catch((error: unknown) => {
        loop.wake();
        throw error;
      });
  }

  /** Runs a job that reads the volume, once that is mounted. The volume is not handed over meanwhile. */
  async runJob<T>(volume: PersistentVolume, signal: AbortSignal, job: (signal: AbortSignal) => Promise<T>): Promise<T> {
    const { gate } = this.#primaryOf(volume).runner;
    if (!(await pollUntil(() => gate.isOpen(), { intervalMs: mountPollMs, timeoutMs: mountWaitMs.job, signal })))
      throw new Error('the replicated volume is not ready on this node: see balsactl volume list');
    return gate.runJob((abandoned) => job(AbortSignal.any([signal, abandoned])));
  }

  /** Delays a shutdown of the host while the other copy of a volume that pods use is catching up. */
  waitForOtherCopies(onWaiting: OnWaiting): Promise<void> {
    const used = [...this.#loops].filter(([, loop]) => loop.podUids.length > 0).map(([name]) => name);
    return waitForOtherCopies(this.#context, used, onWaiting);
  }

  /**
   * The host's network goes before its pods do, so a volume that stayed would be suspended, and hold up the shutdown.
   * The pods of a volume that has not switched are stopped here, and run again after the boot.
   */
  async leaveForShutdown(): Promise<void> {
    const { workers, dataDir, logger } = this.#context;
    const loops = () => [...this.#loops.values()];
    const users = () =>
      [...new Set(loops().flatMap(({ podUids }) => podUids))].flatMap((uid) => workers.get(uid) ?? []);
    const primaries = [...this.#loops].filter(([, loop]) => loop.isPrimary).map(([name]) => name);
    await waitForSwitches(this.#context, primaries, () => users().some(({ phase }) => phase === 'terminating'));

    const stops = users().map((worker) =>
      worker.stopForShutdown().catch((err: unknown) => logger.warn({ err }, 'cannot stop a pod for the shutdown')),
    );
    let haveStopped = false;
    const podsStopped = within(podStopTimeoutMs, Promise.all(stops)).then(() => {
      haveStopped = true;
    });
    // If the other node goes meanwhile, a loop lets the pods' last writes go on. Without a server it cannot.
    const isOver = (): boolean => haveStopped || loops().some(({ problem }) => problem !== undefined);
    await pollUntil(isOver, { intervalMs: mountPollMs });
    const stopping = loops();
    await this.stop();
    await stopCopiesAtShutdown(
      dataDir,
      logger,
      podsStopped,
      stopping.flatMap(({ record }) => record ?? []),
    );
  }

  /** The devices stay as they are. */
  async stop(): Promise<void> {
    this.#stopping.abort(new Error('the node is stopping'));
    this.#deviceWatch?.abort();
    for (const loop of this.#loops.values()) loop.wake();
    await within(stopTimeoutMs, Promise.allSettled([...this.#running, this.#informers.stop()]));
  }

  async #nodeNamed(name: string): Promise<Node> {
    const { lister } = this.#informers.informer(nodes);
    this.#nodes ??= this.#informers.start().then(() => lister);
    const node = (await fromServer(this.#nodes)).get(name);
    if (node === undefined) throw new Error(`the cluster has no node ${name}`);
    return node;
  }

  #primaryOf(volume: PersistentVolume) {
    const { nodeName, signal } = this.#context;
    signal.throwIfAborted();
    const record = replicationOf(volume);
    if (record === undefined) throw new Error("the volume's annotation balsa.io/replication is damaged");

    const own = copyOn(record, nodeName);
    if (own === undefined || record.primary !== nodeName)
      throw new Error(`the replicated volume is in use on node ${record.primary}`);
    const loop = this.follow(volume.metadata.name ?? '');
    return { loop, runner: loop.runnerOf(own) };
  }

  #watchDevices(): void {
    if (this.#deviceWatch?.signal.aborted === false) return;
    this.#deviceWatch = new AbortController();
    const onChange = (copyId: string): void => {
      for (const loop of this.#loops.values()) if (loop.hasCopy(copyId)) loop.wake();
    };
    inBackground(this.#context.logger, watchDevices(onChange, this.#context.logger, this.#deviceWatch.signal));
  }
}

// A pod's kubelet learns of its deletion before the proxies do. A server that stopped at once would refuse the
// connections that they still send, so its preStop hook and SIGTERM wait for them.
//
// The pod's replacement starts meanwhile. So a pod is held only if the leader has found that it may run twice, which the
// Service's slices tell, and only while another endpoint takes over its clients.
import { readFile } from 'node:fs/promises';
import { serviceKeyOf } from '../../apimachinery/endpoint-slices.ts';
import { matchLabels } from '../../apimachinery/label-selector.ts';
import { keyOf } from '../../apimachinery/object-key.ts';
import type { Pod, Service } from '../../apimachinery/types/core-v1.ts';
import type { Endpoint, EndpointSlice } from '../../apimachinery/types/discovery-v1.ts';
import { endpointslices } from '../../apimachinery/types/resources.ts';
import type { Informer, SharedInformers } from '../../client/informer.ts';
import { sleepUnlessAborted, within } from '../../lib/bounded-wait.ts';
import type { Logger } from '../../lib/logger.ts';
import { pollUntil } from '../../lib/retry.ts';
import { inBackground } from '../../lib/uncaught-errors.ts';
import { fastFailoverChoiceOf } from '../../node-loss/rules/fast-failover-annotation.ts';
import { uidOf } from '../container/labels.ts';
import type { ContainerRuntime } from '../runtime/runtime.ts';
import { isRunning } from './pod-runtime.ts';
import type { PodState } from './pod-state.ts';

const maxWaitMs = 10_000;
/** For the first list of EndpointSlices, which usually comes from the proxy's cache. Without it, no pod is held. */
const maxSyncMs = 300;
const pollMs = 50;
/** Shorter than the period of any probe, whose connections count too. */
const quietMs = 500;
/** Connections may never cease: some clients know the pod's address. */
const maxQuietChecks = 8;

export interface EndpointRemovalOptions {
  /** With the right to watch EndpointSlices. They are started when the first endpoint ends. */
  readonly informers: SharedInformers;
  readonly services: () => readonly Service[];
  readonly runtime: Pick<ContainerRuntime, 'containerPid'>;
  readonly signal: AbortSignal;
  readonly logger: Logger;
}

/** A Service with `publishNotReadyAddresses` keeps a pod to its end, so there is nothing to wait for. */
function dropsWhenEnding({ metadata, spec }: Service, pod: Pod): boolean {
  if (metadata.namespace !== pod.metadata.namespace) return false;
  if (spec.type === 'ExternalName' || spec.publishNotReadyAddresses === true) return false;
  return Object.keys(spec.selector ?? {}).length > 0 && matchLabels(spec.selector).matches(pod.metadata.labels);
}

const isInService = ({ conditions }: Endpoint): boolean =>
  conditions?.serving !== false && conditions?.terminating !== true;

/** The number of TCP connections that a process's network namespace has accepted. */
async function acceptedConnections(pid: number): Promise<string | undefined> {
  const snmp = await readFile(`/proc/${pid}/net/snmp`, 'utf8');
  const [names = [], values = []] = (snmp.match(/^Tcp: .*/gm) ?? []).map((line) => line.split(' '));
  return values[names.indexOf('PassiveOpens')];
}

export class EndpointRemoval {
  readonly #options: EndpointRemovalOptions;
  readonly #slices: Informer<EndpointSlice>;

  constructor(options: EndpointRemovalOptions) {
    this.#options = options;
    this.#slices = options.informers.informer(endpointslices);
    this.#slices.addIndex('service', (slice) => [serviceKeyOf(slice)]);
  }

  /**
   * Resolves when the proxies send no more connections to a pod that was Ready until now.
   * `limitMs` is read repeatedly, because a second deletion can shorten it.
   */
  async wait(state: Pick<PodState, 'pod' | 'runtime'>, limitMs = (): number => maxWaitMs): Promise<void> {
    const { informers, services, signal, logger } = this.#options;
    const { pod } = state;
    const startedAt = performance.now();
    const isOver = (): boolean => signal.aborted || performance.now() - startedAt >= Math.min(limitMs(), maxWaitMs);
    const container = state.runtime.containers.find(isRunning);
    const ownServices = services().filter((service) => dropsWhenEnding(service, pod));
    if (container === undefined || isOver() || ownServices.length === 0) return;

    inBackground(logger, informers.start());
    await pollUntil(() => this.#slices.hasSynced(), { intervalMs: pollMs / 5, timeoutMs: maxSyncMs });

    const isOwn = ({ targetRef }: Endpoint): boolean => targetRef?.uid === uidOf(pod);
    const serving = (): Endpoint[] => this.#endpointsThatAllowHold(ownServices).filter(isInService);
    // The update that takes this pod out also shows the pod that has just become Ready in its place.
    await pollUntil(() => !serving().some(isOwn) || isOver(), { intervalMs: pollMs });
    const isHeld = (): boolean => !isOver() && serving().some((endpoint) => !isOwn(endpoint));
    if (!isHeld()) return;

    // The other nodes get the same change at about this time. One that lags shows itself by its connections.
    await sleepUnlessAborted(quietMs, signal);
    let before = await this.#connections(pod, container.status.id);
    for (let check = 0; check < maxQuietChecks && isHeld(); check++) {
      await sleepUnlessAborted(quietMs, signal);
      const now = await this.#connections(pod, container.status.id);
      if (now === before) return;
      before = now;
    }
  }

  #endpointsThatAllowHold(services: readonly Service[]): Endpoint[] {
    return services
      .flatMap((service) => this.#slices.lister.byIndex('service', keyOf(service)))
      .filter((slice) => fastFailoverChoiceOf(slice) === true)
      .flatMap(({ endpoints }) => endpoints ?? []);
  }

  /** Undefined if the pod shares the host's counters, or its container has ended meanwhile. */
  async #connections(pod: Pod, containerId: string): Promise<string | undefined> {
    if (pod.spec.hostNetwork === true) return undefined;
    try {
      const pid = await within(maxWaitMs, this.#options.runtime.containerPid(containerId));
      return pid === undefined ? undefined : await acceptedConnections(pid);
    } catch (err) {
      this.#options.logger.debug({ err, pod: pod.metadata.name }, "cannot count a pod's connections");
      return undefined;
    }
  }
}

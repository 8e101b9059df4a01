import type { KubernetesObject, Resource } from '../apimachinery/resource.ts';
import { apiVersionOf } from '../apimachinery/resource.ts';
import type { ObjectReference } from '../apimachinery/types/core-v1.ts';
import type { ApiClient } from '../client/api-client.ts';
import {
  createEventRecorder,
  type EventDetails,
  type EventRecorder,
  type EventType,
} from '../client/event-recorder.ts';
import type { Informer, InformerHandler, InformerOptions, SharedInformers } from '../client/informer.ts';
import { createWorkQueue, type QueueBackground, type WorkQueue } from '../client/work-queue.ts';
import type { Clock } from '../lib/clock.ts';
import type { Logger } from '../lib/logger.ts';
import { BrakedError, brakedClient } from './brakes/braked-client.ts';
import type { ControllerContext, ControllerSettings } from './controller-context.ts';

export interface RunningControllerOptions {
  readonly name: string;
  /** Component that its events name. */
  readonly eventSource: string;
  readonly client: ApiClient;
  readonly informers: SharedInformers;
  readonly logger: Logger;
  readonly settings: ControllerSettings;
  readonly clock: Clock;
  readonly background?: QueueBackground | undefined;
}

interface Reconciler {
  readonly queue: WorkQueue;
  readonly workers: number;
  readonly reconcile: (key: string) => Promise<void>;
}

/** A controller's context, and the handle on what it has started. */
export class RunningController implements ControllerContext {
  readonly name: string;
  readonly client: ApiClient;
  readonly logger: Logger;
  readonly settings: ControllerSettings;
  readonly clock: Clock;
  readonly #informers: SharedInformers;
  readonly #background: QueueBackground | undefined;
  readonly #recorder: EventRecorder;
  /** A loop's other events use up what one recorder may say about an object. */
  readonly #loopRecorder: EventRecorder;
  readonly #reconcilers: Reconciler[] = [];
  readonly #stops: (() => void)[] = [];

  constructor(options: RunningControllerOptions) {
    this.name = options.name;
    this.client = brakedClient(options.client, options.clock, (subject, message) => this.reportLoop(subject, message));
    this.logger = options.logger;
    this.settings = options.settings;
    this.clock = options.clock;
    this.#informers = options.informers;
    this.#background = options.background;
    const source = { component: options.eventSource, logger: options.logger, clock: options.clock };
    this.#recorder = createEventRecorder(options.client, source);
    this.#loopRecorder = createEventRecorder(options.client, source);
  }

  now(): Date {
    return new Date(this.clock.now());
  }

  informer<T extends KubernetesObject>(resource: Resource<T>): Informer<T> {
    return this.#informers.informer(resource);
  }

  watch<T extends KubernetesObject>(
    resource: Resource<T>,
    handler: InformerHandler<T>,
    options?: InformerOptions,
  ): Informer<T> {
    const informer = this.#informers.informer(resource, options);
    // The handler may name the informer that is being returned: hand it what is there already in the next turn.
    let unsubscribe: (() => void) | undefined;
    let stopped = false;
    queueMicrotask(() => {
      if (!stopped) unsubscribe = informer.addHandler({ ...handler, logger: this.logger });
    });
    this.onStop(() => {
      stopped = true;
      unsubscribe?.();
    });
    return informer;
  }

  reconciler(
    name: string,
    workers: number,
    reconcile: (key: string) => Promise<void>,
    workersPerNamespace?: number,
  ): WorkQueue {
    const queue = createWorkQueue(name, {
      logger: this.logger,
      clock: this.clock,
      background: this.#background,
      workersPerNamespace,
    });
    const braked = (key: string): Promise<void> =>
      reconcile(key).catch((error: unknown) => {
        if (!(error instanceof BrakedError)) throw error;
        queue.addAfter(key, error.waitMs);
      });
    this.#reconcilers.push({ queue, workers, reconcile: braked });
    return queue;
  }

  event(
    resource: Resource,
    object: KubernetesObject,
    type: EventType,
    reason: string,
    message: string,
    details?: EventDetails,
  ): void {
    const subject = { ...object, apiVersion: apiVersionOf(resource), kind: resource.kind };
    this.#recorder.event(subject, type, reason, message, details);
  }

  reportLoop(subject: ObjectReference, message: string): void {
    const { kind, namespace, name } = subject;
    this.logger.warn({ kind, namespace, name, cause: message }, 'slowing down a loop');
    this.#loopRecorder.event(subject, 'Warning', 'Throttled', message);
  }

  onStop(stop: () => void): void {
    this.#stops.push(stop);
  }

  /** To be called once the caches have filled. */
  run(): void {
    for (const { queue, workers, reconcile } of this.#reconcilers) queue.run(reconcile, workers);
  }

  async stop(): Promise<void> {
    for (const stop of this.#stops) stop();
    await Promise.all(this.#reconcilers.map(({ queue }) => queue.shutDown()));
    await Promise.all([this.#recorder.flush(), this.#loopRecorder.flush()]);
  }
}

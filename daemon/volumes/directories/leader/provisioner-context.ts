import type { KubernetesObject, Resource } from '../../../apimachinery/resource.ts';
import type { ApiClient } from '../../../client/api-client.ts';
import type { Informer, InformerHandler } from '../../../client/informer.ts';
import type { WorkQueue } from '../../../client/work-queue.ts';
import type { Clock } from '../../../lib/clock.ts';

/** The part of a `ControllerContext` that the provisioner uses. The volume controllers pass their own. */
export interface ProvisionerContext {
  readonly client: ApiClient;
  readonly settings: { readonly withoutLocalPath?: boolean; readonly k3sNames?: boolean };
  readonly clock: Clock;
  now(): Date;
  informer<T extends KubernetesObject>(resource: Resource<T>): Informer<T>;
  watch<T extends KubernetesObject>(resource: Resource<T>, handler: InformerHandler<T>): Informer<T>;
  reconciler(name: string, workers: number, reconcile: (key: string) => Promise<void>): WorkQueue;
  event(
    resource: Resource,
    object: KubernetesObject,
    type: 'Normal' | 'Warning',
    reason: string,
    message: string,
  ): void;
}

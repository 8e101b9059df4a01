import { isApiError } from '../../apimachinery/api-error.ts';
import { serviceNameLabel } from '../../apimachinery/endpoint-slices.ts';
import { equalJson } from '../../apimachinery/json-value.ts';
import { isControlledBy, makeControllerReference } from '../../apimachinery/owner-reference.ts';
import type { KubernetesObject, Resource } from '../../apimachinery/resource.ts';
import type { EndpointSlice } from '../../apimachinery/types/discovery-v1.ts';
import { endpointslices } from '../../apimachinery/types/resources.ts';
import type { Informer } from '../../client/informer.ts';
import { isNamespaceTerminating } from '../../client/namespace-errors.ts';
import type { WorkQueue } from '../../client/work-queue.ts';
import { fastFailoverAnnotation } from '../../node-loss/rules/fast-failover-annotation.ts';
import type { ControllerContext } from '../controller-context.ts';
import { joinKey, objectKey } from '../object-key.ts';
import { isTerminating } from '../workload/pod-state.ts';
import type { SliceChanges } from './desired-slices.ts';
import type { AddressType } from './pod-endpoint.ts';
import { managedByLabel } from './slice-labels.ts';
import { triggerTimeAnnotation } from './trigger-time.ts';
import { WrittenSlices } from './written-slices.ts';

/** The fields that all slices of one Service and address type have in common. */
export interface SliceTemplate {
  readonly owner: KubernetesObject;
  readonly ownerResource: Resource;
  readonly addressType: AddressType;
  readonly labels: Record<string, string>;
  /** If absent, each slice keeps its existing annotations. */
  readonly annotations?: Record<string, string>;
  /** Without `annotations`: the value of `balsa.io/fast-failover`. If absent, that annotation is removed. */
  readonly fastFailover?: string | undefined;
  /** Goes on the slices that are written anyway. */
  readonly triggerTime?: string | undefined;
}

const serviceKeyOf = ({ metadata }: EndpointSlice): string =>
  joinKey(metadata.namespace, metadata.labels?.[serviceNameLabel] ?? '');

/** The EndpointSlices of one controller, by the key of their Service, which is queued whenever one changes. */
export class ManagedSlices {
  readonly #context: ControllerContext;
  readonly #managedBy: string;
  readonly #informer: Informer<EndpointSlice>;
  readonly #written: WrittenSlices;

  constructor(context: ControllerContext, managedBy: string, queue: WorkQueue) {
    this.#context = context;
    this.#managedBy = managedBy;
    this.#written = new WrittenSlices(context.clock);
    // The old state counts too: a changed label takes a slice away from its Service.
    const changed = (...states: EndpointSlice[]): void => {
      for (const slice of states) if (this.#isManaged(slice)) queue.addBatched(serviceKeyOf(slice));
    };
    this.#informer = context.watch(endpointslices, {
      onAdd: changed,
      onUpdate: changed,
      onDelete: (slice) => {
        if (!this.#isManaged(slice)) return;
        this.#written.gone(serviceKeyOf(slice), slice);
        queue.add(serviceKeyOf(slice));
      },
    });
    this.#informer.addIndex('service', (slice) => [serviceKeyOf(slice)]);
  }

  /** Returns undefined while the cache lacks one of this controller's writes. */
  of(key: string): EndpointSlice[] | undefined {
    const { lister } = this.#informer;
    if (!this.#written.shownBy(lister, key)) return undefined;
    return lister.byIndex('service', key).filter((slice) => this.#isManaged(slice) && !isTerminating(slice));
  }

  /** Carries out `plan`, and brings the metadata of the other `existing` slices up to the template. */
  async write(
    key: string,
    template: SliceTemplate,
    existing: readonly EndpointSlice[],
    plan: SliceChanges,
  ): Promise<void> {
    const { client } = this.#context;
    const { owner, addressType } = template;
    const metadata = { generateName: `${owner.metadata?.name}-`, namespace: owner.metadata?.namespace };
    try {
      // New slices of an owner that is being deleted would keep the garbage collector from ever finishing.
      for (const content of isTerminating(owner) ? [] : plan.create) {
        const slice = withTemplate({ metadata, addressType, ...content }, template);
        this.#written.wrote(key, await client.create(endpointslices, slice));
      }
    } catch (error) {
      if (!isNamespaceTerminating(error)) throw error;
    }
    const planned = new Set([...plan.update, ...plan.delete].map((slice) => slice.metadata.uid));
    const outdated = existing.filter((slice) => !planned.has(slice.metadata.uid) && !matches(slice, template));
    for (const slice of [...plan.update, ...outdated]) {
      // An owner that is being deleted adopts nothing: it may be orphaning its slices.
      if (isTerminating(owner) && !isControlledBy(slice, owner)) continue;
      this.#written.wrote(key, await client.update(endpointslices, withTemplate(slice, template)));
    }
    await this.delete(key, plan.delete);
  }

  async delete(key: string, slices: readonly EndpointSlice[]): Promise<void> {
    for (const slice of slices) {
      const preconditions = { resourceVersion: slice.metadata.resourceVersion };
      try {
        await this.#context.client.delete(endpointslices, objectKey(slice), { preconditions });
        this.#written.wrote(key, slice, true);
      } catch (error) {
        if (!isApiError(error, 'NotFound')) throw error;
      }
    }
  }

  #isManaged({ metadata: { labels = {} } }: EndpointSlice): boolean {
    return labels[managedByLabel] === this.#managedBy && labels[serviceNameLabel] !== undefined;
  }
}

function annotationsOf(slice: EndpointSlice, { annotations, fastFailover }: SliceTemplate): Record<string, string> {
  if (annotations !== undefined) return annotations;
  const { [fastFailoverAnnotation]: _old, ...others } = slice.metadata.annotations ?? {};
  return fastFailover === undefined ? others : { ...others, [fastFailoverAnnotation]: fastFailover };
}

function matches(slice: EndpointSlice, template: SliceTemplate): boolean {
  return (
    isControlledBy(slice, template.owner) &&
    equalJson(slice.metadata.labels, template.labels) &&
    equalJson(slice.metadata.annotations ?? {}, annotationsOf(slice, template))
  );
}

function withTemplate(slice: EndpointSlice, template: SliceTemplate): EndpointSlice {
  const { owner, ownerResource, labels, triggerTime } = template;
  const { [triggerTimeAnnotation]: _old, ...annotations } = annotationsOf(slice, template);
  if (triggerTime !== undefined) annotations[triggerTimeAnnotation] = triggerTime;
  const others = (slice.metadata.ownerReferences ?? []).filter((reference) => reference.controller !== true);
  const ownerReferences = [...others, makeControllerReference(ownerResource, owner)];
  return { ...slice, metadata: { ...slice.metadata, labels, annotations, ownerReferences } };
}

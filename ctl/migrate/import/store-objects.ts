// Writes the planned objects to the cluster while its controllers are paused, in an order in which each can be stored.

import { equalJson } from '../../../daemon/apimachinery/json-value.ts';
import type { KubernetesObject } from '../../../daemon/apimachinery/resource.ts';
import { resourceName } from '../../../daemon/client/resource-path.ts';
import { errorMessage } from '../../../daemon/lib/errors.ts';
import { pollUntil } from '../../../daemon/lib/retry.ts';
import { grpcStatus, hasStatus } from '../../../daemon/transport/grpc/status.ts';
import { showLine } from '../../output/progress.ts';
import { differingFields } from '../edits/edited-fields.ts';
import type { Notes } from './notes.ts';
import type { TypedObject } from './plan.ts';
import type { Target } from './target.ts';

export type Refusal = TypedObject & { readonly reason: string };

const writesAtOnce = 32;
const crds = 'customresourcedefinitions.apiextensions.k8s.io';
/** Other objects need these. */
const first = new Set(['namespaces', crds, 'servicecidrs.networking.k8s.io']);
const servedPollMs = 100;
const servedTimeoutMs = 30_000;

/** The answer is about this object, so the next one may succeed. */
const isRefusal = (error: unknown): boolean =>
  hasStatus(error, grpcStatus.invalidArgument, grpcStatus.notFound, grpcStatus.permissionDenied, grpcStatus.unknown);

function noteChangedFields(object: KubernetesObject, stored: KubernetesObject, notes: Notes): void {
  const sent = { ...object, status: undefined, metadata: { ...object.metadata, managedFields: undefined } };
  const lost = differingFields(sent, stored, (_, value) => value !== undefined && value !== null);
  for (const path of differingFields(sent, stored, equalJson))
    notes.add(
      `The field ${path} ${lost.includes(path) ? 'is unknown here, and was dropped' : 'has another value here'}`,
      object,
    );
}

async function storeAll(target: Target, objects: readonly TypedObject[], notes: Notes): Promise<Refusal[]> {
  const refusals: Refusal[] = [];
  let next = 0;
  async function work(): Promise<void> {
    while (next < objects.length) {
      const { type, object } = objects[next++]!;
      if (next % 100 === 0) showLine(`storing object ${next} of ${objects.length}`);
      try {
        noteChangedFields(object, await target.store(type, object), notes);
      } catch (error) {
        if (isRefusal(error)) refusals.push({ type, object, reason: errorMessage(error) });
        else {
          next = objects.length;
          throw error;
        }
      }
    }
  }
  try {
    await Promise.all(Array.from({ length: writesAtOnce }, work));
  } finally {
    showLine('');
  }
  return refusals;
}

/** Waits for the CRDs `names`, if `objects` need them. The objects of one that is still not served are refused by name later. */
export async function waitUntilServed(
  target: Target,
  objects: readonly TypedObject[],
  names: Set<unknown>,
): Promise<void> {
  const deadline = performance.now() + servedTimeoutMs;
  for (const type of new Set(objects.map((one) => one.type)))
    if (names.has(resourceName(type)))
      await pollUntil(() => target.serves(type), { intervalMs: servedPollMs, timeoutMs: deadline - performance.now() });
}

/** A kubelet starts a pod that names its node at once, so such pods are stored only once all else is. */
const startsAtOnce = ({ type, object }: TypedObject): boolean =>
  resourceName(type) === 'pods' && Boolean((object as { spec?: { nodeName?: string } }).spec?.nodeName);

/** Returns the objects that the cluster has refused. Storing an object again changes nothing. */
export async function storeObjects(target: Target, planned: readonly TypedObject[], notes: Notes): Promise<Refusal[]> {
  const early = planned.filter(({ type }) => first.has(resourceName(type)));
  const others = planned.filter((one) => !first.has(resourceName(one.type)) && !startsAtOnce(one));
  const refusals = await storeAll(target, early, notes);
  const storedCrds = early.filter(
    ({ type, object }) => resourceName(type) === crds && !refusals.some((one) => one.object === object),
  );
  await waitUntilServed(target, others, new Set(storedCrds.map(({ object }) => object.metadata?.name)));
  const all = [...refusals, ...(await storeAll(target, others, notes))];
  return all.length > 0 ? all : storeAll(target, planned.filter(startsAtOnce), notes);
}

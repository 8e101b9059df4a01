// The store's record of a rotation: its step, and the agents that have done it.

import { apiError, isApiError, unlessNotFound } from '../apimachinery/api-error.ts';
import { configmaps } from '../apimachinery/types/resources.ts';
import type { ApiClient } from '../client/api-client.ts';
import type { RotationStep } from '../transport/tls/rotation-step.ts';

/** The Secret in which a cluster of 0.1.1 or earlier has the keys of its CAs, until it is migrated. */
export const rotationKey = { namespace: 'kube-system', name: 'balsa-authorities' };
const stepKey = { namespace: 'kube-system', name: 'balsa-ca-rotation' };
const confirmedKey = { namespace: 'kube-system', name: 'balsa-authorities-confirmed' };

async function merge(client: ApiClient, key: typeof stepKey, data: Record<string, string>): Promise<void> {
  try {
    await client.create(configmaps, { metadata: { ...key }, data });
  } catch (error) {
    if (!isApiError(error, 'AlreadyExists')) throw error;
    await client.patch(configmaps, key, { data }, { type: 'merge' });
  }
}

/** Returns the record's resource version. Throws when another rotation has begun since. */
export async function requireCurrentStep(client: ApiClient, step: RotationStep): Promise<string | undefined> {
  const record = await unlessNotFound(client.get(configmaps, stepKey));
  if (record?.data?.['step'] === step) return record.metadata.resourceVersion;
  throw apiError('Conflict', 'another balsactl ca rotate has taken over: let that one finish');
}

/** Without `previous`, this supersedes any other rotation. */
export async function recordStep(
  client: ApiClient,
  step: RotationStep,
  previous: RotationStep | undefined,
): Promise<void> {
  if (previous === undefined) return merge(client, stepKey, { step });
  const resourceVersion = await requireCurrentStep(client, previous);
  await client.update(configmaps, { metadata: { ...stepKey, resourceVersion }, data: { step } });
}

export const confirmStep = (client: ApiClient, node: string, step: RotationStep): Promise<void> =>
  merge(client, confirmedKey, { [node]: step });

export async function confirmedBy(client: ApiClient, step: RotationStep): Promise<ReadonlySet<string>> {
  const data = (await unlessNotFound(client.get(configmaps, confirmedKey)))?.data ?? {};
  return new Set(Object.keys(data).filter((node) => data[node] === step));
}

import { setTimeout as delay } from 'node:timers/promises';
import type {
  RotateAuthoritiesRequest,
  RotateAuthoritiesStep,
} from '../../../proto/generated/balsa/control/v1/authorities.ts';
import { isApiError } from '../../apimachinery/api-error.ts';
import type { Secret } from '../../apimachinery/types/core-v1.ts';
import { configmaps, endpointslices, nodes, secrets } from '../../apimachinery/types/resources.ts';
import type { ApiClient } from '../../client/api-client.ts';
import { createCa } from '../../transport/tls/certificate.ts';
import type { ClusterStore } from '../cluster-store.ts';
import { caStepAnnotation } from '../join/server-list.ts';
import { caRows } from '../pki/layout.ts';
import {
  confirmedBy,
  confirmedKey,
  phases,
  type Rotation,
  readRotation,
  rotated,
  rotationKey,
  type Step,
  stepOf,
  writeRotation,
} from '../pki/rotation.ts';

const pollIntervalMs = 500;
/** How long nodes that do not answer hold up a rotation that is forced. */
const forcedMs = 30_000;

const done: Readonly<Record<Rotation['phase'], string>> = {
  trust: 'all nodes trust the new CAs',
  sign: 'all certificates are reissued',
  forget: 'the old CAs are removed',
};

async function found<T>(get: Promise<T>): Promise<T | undefined> {
  try {
    return await get;
  } catch (error) {
    if (isApiError(error, 'NotFound')) return undefined;
    throw error;
  }
}

async function begin(client: ApiClient, finished: Secret | undefined): Promise<Secret> {
  const made = rotated.map(async (name) => {
    const { commonName } = caRows.find((row) => row.name === name)!;
    return [name, await createCa(commonName, new Date())] as const;
  });
  const next = Object.fromEntries(await Promise.all(made)) as Rotation['next'];
  const data = writeRotation({ id: Date.now().toString(36), phase: 'trust', next });
  if (finished !== undefined) {
    // Only the one that was read: a rotation that another caller has begun meanwhile holds keys that servers trust already.
    const { uid = '', resourceVersion = '' } = finished.metadata;
    await found(client.delete(secrets, rotationKey, { preconditions: { uid, resourceVersion } }));
  }
  return client.create(secrets, { metadata: { ...rotationKey }, type: 'balsa.local/authorities', data });
}

/** Those that have not yet done a step: the cluster's nodes and servers. */
async function missing(client: ApiClient, store: ClusterStore, step: Step): Promise<string[]> {
  const confirmed = confirmedBy((await found(client.get(configmaps, confirmedKey))) ?? { metadata: {} }, step);
  const names = [
    ...(await client.list(nodes)).items.map(({ metadata }) => metadata.name ?? ''),
    ...(await store.store.members()).map(({ name }) => name),
  ];
  return [...new Set(names)].filter((name) => name !== '' && !confirmed.has(name)).sort();
}

/** Replaces the CAs of the cluster, phase by phase; yields what is done and whom it waits for. */
export async function* rotateCas(
  client: ApiClient,
  store: ClusterStore,
  { force }: RotateAuthoritiesRequest,
  signal: AbortSignal,
): AsyncGenerator<RotateAuthoritiesStep> {
  const before = await found(client.get(secrets, rotationKey));
  const isOver = before === undefined || readRotation(before).phase === 'forget';
  let secret = isOver ? await begin(client, before) : before;
  /** Those that did not answer once are not waited for again. */
  const givenUp = new Set<string>();
  for (const phase of phases.slice(phases.indexOf(readRotation(secret).phase))) {
    const rotation: Rotation = { ...readRotation(secret), phase };
    secret = await client.update(secrets, { ...secret, data: writeRotation(rotation) });
    const step = stepOf(rotation);
    const metadata = { annotations: { [caStepAnnotation]: step } };
    await client.patch(endpointslices, { namespace: 'default', name: 'kubernetes' }, { metadata }, { type: 'merge' });
    const since = performance.now();
    let told = '';
    for (;;) {
      const left = (await missing(client, store, step)).filter((name) => !givenUp.has(name));
      if (force && performance.now() - since > forcedMs) for (const name of left.splice(0)) givenUp.add(name);
      const waitsFor = left.join(', ');
      if (waitsFor === '') break;
      if (waitsFor !== told) yield { text: `waiting for ${waitsFor}` };
      told = waitsFor;
      await delay(pollIntervalMs, undefined, { signal });
    }
    yield { text: done[phase] };
  }
  if (givenUp.size > 0)
    yield {
      text: `went on without ${[...givenUp].join(', ')}: remove them (balsactl node remove) and join them again`,
    };
}

// The controller's part in expanding a local-path volume. The node grows the volume first. Then the PersistentVolume
// gets the new capacity, and then the claim's status.

import { withCondition } from '../../../apimachinery/conditions.ts';
import { equalJson } from '../../../apimachinery/json-value.ts';
import type { PersistentVolume, PersistentVolumeClaim } from '../../../apimachinery/types/core-v1.ts';
import { persistentvolumeclaims, persistentvolumes } from '../../../apimachinery/types/resources.ts';
import type { NodeLookup } from '../../replication/rules/copy-health.ts';
import { whyGrowthWaits } from '../../replication/rules/growth-obstacle.ts';
import {
  bytesOf,
  enforcesSize,
  grownAnnotation,
  growRequestAnnotation,
  mayGrow,
  sizeNotApplied,
} from '../rules/size.ts';
import type { ProvisionerContext } from './provisioner-context.ts';

type ClaimStatus = NonNullable<PersistentVolumeClaim['status']>;

const resizeConditions = ['Resizing', 'NodeResizeError'];

/** Sets or removes the request to grow, and sets the capacity. */
async function writeVolume(
  { client }: ProvisionerContext,
  volume: PersistentVolume,
  order: string | undefined,
  storage = volume.spec.capacity?.['storage'] ?? '0',
): Promise<void> {
  const { [growRequestAnnotation]: before, ...others } = volume.metadata.annotations ?? {};
  if (before === order && storage === volume.spec.capacity?.['storage']) return;
  const annotations = { ...others, ...(order !== undefined && { [growRequestAnnotation]: order }) };
  const spec = { ...volume.spec, capacity: { ...volume.spec.capacity, storage } };
  await client.update(persistentvolumes, { ...volume, metadata: { ...volume.metadata, annotations }, spec });
}

/** Returns whether the status has changed. */
async function writeStatus(
  { client }: ProvisionerContext,
  claim: PersistentVolumeClaim,
  status: ClaimStatus,
): Promise<boolean> {
  if (equalJson(status, claim.status)) return false;
  await client.update(persistentvolumeclaims, { ...claim, status }, { subresource: 'status' });
  return true;
}

/**
 * As upstream does, gives the claim the condition `Resizing` before the PersistentVolume's capacity is raised. A client
 * that sees the larger volume and no such condition assumes that the resize has finished.
 */
async function markResizing(
  context: ProvisionerContext,
  claim: PersistentVolumeClaim,
  storage: string,
): Promise<PersistentVolumeClaim> {
  if (claim.status?.allocatedResources?.['storage'] === storage) return claim;
  const conditions = withCondition(claim.status?.conditions, { type: 'Resizing', status: 'True' }, context.now());
  const status = { ...claim.status, conditions, allocatedResources: { storage } };
  return context.client.update(persistentvolumeclaims, { ...claim, status }, { subresource: 'status' });
}

function grownStatus({ status }: PersistentVolumeClaim, storage: string): ClaimStatus {
  const { conditions, allocatedResourceStatuses: _, ...rest } = status ?? {};
  const others = conditions?.filter(({ type }) => !resizeConditions.includes(type)) ?? [];
  return {
    ...rest,
    ...(others.length > 0 && { conditions: others }),
    allocatedResources: { storage },
    capacity: { ...rest.capacity, storage },
  };
}

function growingStatus(
  { status }: PersistentVolumeClaim,
  volume: PersistentVolume,
  storage: string,
  message: string | undefined,
  now: Date,
): ClaimStatus {
  const waiting = mayGrow(volume) ? {} : { message: 'The volume grows once it has been moved or restored' };
  const conditions = withCondition(status?.conditions, { type: 'Resizing', status: 'True', ...waiting }, now);
  return {
    ...status,
    conditions: message
      ? withCondition(conditions, { type: 'NodeResizeError', status: 'True', message }, now)
      : conditions.filter(({ type }) => type !== 'NodeResizeError'),
    allocatedResources: { storage },
    allocatedResourceStatuses: { storage: 'NodeResizeInProgress' },
  };
}

/**
 * Takes the next step in expanding a bound claim. Each write carries the resourceVersion that was read, so it fails if
 * the object has changed.
 */
export async function expandLocalPath(
  context: ProvisionerContext,
  claim: PersistentVolumeClaim,
  volume: PersistentVolume,
  nodeNamed: NodeLookup,
): Promise<void> {
  const event = (type: 'Normal' | 'Warning', reason: string, message: string): void =>
    context.event(persistentvolumeclaims, claim, type, reason, message);
  const { name, annotations } = volume.metadata;
  const { reason, message } = volume.status ?? {};
  const [request = '0', capacity = '0'] = [claim.spec.resources?.requests, volume.spec.capacity].map(
    (one) => one?.['storage'],
  );
  if (bytesOf(request) <= bytesOf(claim.status?.capacity?.['storage'])) {
    if (reason === sizeNotApplied) event('Warning', sizeNotApplied, message ?? '');
    return;
  }
  const size = bytesOf(request) > bytesOf(capacity) ? request : capacity;
  if (!enforcesSize(volume) || bytesOf(annotations?.[grownAnnotation]) >= bytesOf(size)) {
    const resizing = await markResizing(context, claim, size);
    await writeVolume(context, volume, undefined, size);
    await writeStatus(context, resizing, grownStatus(resizing, size));
    return enforcesSize(volume)
      ? event('Normal', 'FileSystemResizeSuccessful', `Volume ${name} has grown to ${size}`)
      : event('Normal', 'VolumeResizeSuccessful', `Volume ${name} now states ${size}; its class enforces no size`);
  }
  await writeVolume(context, volume, size);
  // Any problem that the node reports, such as a missing volume, keeps the volume from growing.
  const problem = whyGrowthWaits(volume, nodeNamed) ?? message;
  if (!(await writeStatus(context, claim, growingStatus(claim, volume, size, problem, context.now())))) return;
  if (problem) event('Warning', 'VolumeResizeFailed', problem);
  else event('Normal', 'Resizing', `The node is resizing volume ${name} to ${size}`);
}

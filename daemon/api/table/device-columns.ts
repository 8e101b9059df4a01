import type { DeviceTaintRule, ResourceClaim, ResourceSlice } from '../../apimachinery/types/resource-v1.ts';
import type { Column } from '../resources/resource-descriptor.ts';
import { ageColumn, nameColumn, since, text } from './column.ts';

function claimState({ metadata, status }: ResourceClaim): string {
  const states = metadata.deletionTimestamp === undefined ? [] : ['deleted'];
  if (status?.allocation === undefined) return states[0] ?? 'pending';
  states.push('allocated');
  if ((status.reservedFor?.length ?? 0) > 0) states.push('reserved');
  return states.join(',');
}

export const resourceClaimColumns: readonly Column<ResourceClaim>[] = [
  nameColumn,
  text('State', claimState),
  ageColumn,
];

export const resourceSliceColumns: readonly Column<ResourceSlice>[] = [
  nameColumn,
  text('Node', ({ spec }) => spec?.nodeName ?? ''),
  text('Driver', ({ spec }) => spec?.driver ?? ''),
  text('Pool', ({ spec }) => spec?.pool?.name ?? ''),
  ageColumn,
];

export const deviceTaintRuleColumns: readonly Column<DeviceTaintRule>[] = [
  nameColumn,
  text('Key', ({ spec }) => spec?.taint?.key ?? ''),
  text('Value', ({ spec }) => spec?.taint?.value ?? ''),
  text('Effect', ({ spec }) => spec?.taint?.effect ?? ''),
  text('TimeAdded', ({ spec }, now) => (spec?.taint?.timeAdded ? since(spec.taint.timeAdded, now) : '')),
  ageColumn,
];

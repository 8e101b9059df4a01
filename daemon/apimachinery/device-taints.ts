import type { DeviceTaintRule } from './types/resource-v1.ts';

export interface DeviceName {
  readonly driver: string;
  readonly pool: string;
  readonly device: string;
}

/** A rule without a selector taints no device, and one with an empty selector taints all. */
export function ruleSelects({ spec: { deviceSelector } }: DeviceTaintRule, name: DeviceName): boolean {
  if (deviceSelector === undefined) return false;
  const { driver = name.driver, pool = name.pool, device = name.device } = deviceSelector;
  return driver === name.driver && pool === name.pool && device === name.device;
}

import { dns1123Label } from '../../../apimachinery/name-syntax.ts';
import type { DeviceTaintRule, DeviceTaintSelector } from '../../../apimachinery/types/resource-v1.ts';
import { validateConditions } from '../conditions.ts';
import { validateDriverName } from '../core/volumes.ts';
import { type Errors, forbidden, invalid, invalidAll, tooMany } from '../field-error.ts';
import { validateTaint } from './device-parts.ts';
import { validatePoolName } from './resource-slices.ts';

const mostConditions = 8;

function validateSelector(selector: DeviceTaintSelector, field: string, errors: Errors): void {
  const { driver, pool, device, all } = selector;
  if (driver !== undefined) validateDriverName(driver, `${field}.driver`, errors);
  if (pool !== undefined) validatePoolName(pool, `${field}.pool`, errors);
  if (device !== undefined) invalidAll(errors, `${field}.device`, device, dns1123Label(device));
  if (all === undefined) return;

  for (const name of ['driver', 'pool', 'device'] as const) {
    if (selector[name] !== undefined) forbidden(errors, `${field}.${name}`, 'may not be set when all is set');
  }
  if (!all) invalid(errors, `${field}.all`, all, 'must not be equal to false');
}

export function validateDeviceTaintRule({ spec }: DeviceTaintRule, errors: Errors): void {
  validateSelector(spec.deviceSelector ?? {}, 'spec.deviceSelector', errors);
  validateTaint(spec.taint, 'spec.taint', errors);
}

export function validateDeviceTaintRuleStatus({ status }: DeviceTaintRule, _old: unknown, errors: Errors): void {
  const conditions = status?.conditions ?? [];
  validateConditions(conditions, 'status.conditions', errors);
  if (conditions.length > mostConditions) tooMany(errors, 'status.conditions', conditions.length, mostConditions);
}

export function deviceTaintRuleWarnings({ spec: { deviceSelector } }: DeviceTaintRule): string[] {
  if (deviceSelector === undefined || Object.keys(deviceSelector).length > 0) return [];
  return [
    'spec.deviceSelector: an empty selector matches every device from every driver in the cluster; set `all: true` to make this explicit and silence this warning',
  ];
}

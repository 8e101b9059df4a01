import { formatTime } from '../../apimachinery/time.ts';
import type { DeviceTaintRule } from '../../apimachinery/types/resource-v1.ts';
import type { WriteContext } from './resource-descriptor.ts';
import { keepStatus } from './status-separation.ts';

/** Tolerations count from `timeAdded`, so a new effect gets a new time, unless the writer has chosen one. */
export function prepareTaintRuleForUpdate(rule: DeviceTaintRule, old: DeviceTaintRule, { now }: WriteContext): void {
  keepStatus(rule, old);
  const [taint, before] = [rule.spec.taint, old.spec.taint];
  if (taint && taint.effect !== before.effect && taint.timeAdded === before.timeAdded)
    taint.timeAdded = formatTime(now);
}

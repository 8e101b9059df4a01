import { ruleSelects } from '../../apimachinery/device-taints.ts';
import { tolerates } from '../../apimachinery/taints.ts';
import { parseTime } from '../../apimachinery/time.ts';
import type {
  DeviceRequestAllocationResult,
  DeviceTaint,
  DeviceTaintRule,
  ResourceClaim,
  ResourceSlice,
} from '../../apimachinery/types/resource-v1.ts';

/** A taint that ends a pod's use of a device. It is that of a rule, or that of a slice. */
export interface DueTaint {
  /** The time of the eviction, in milliseconds. */
  readonly at: number;
  readonly rule?: DeviceTaintRule;
  readonly slice?: ResourceSlice;
}

export interface TaintSources {
  readonly rules: readonly DeviceTaintRule[];
  readonly slicesOf: (poolKey: string) => readonly ResourceSlice[];
}

export const poolKeyOf = ({ driver, pool }: { driver: string; pool: string }): string => `${driver}/${pool}`;
export const poolKeyOfSlice = ({ spec }: ResourceSlice): string => poolKeyOf({ ...spec, pool: spec.pool.name });

export const devicesOf = ({ status }: ResourceClaim): readonly DeviceRequestAllocationResult[] =>
  status?.allocation?.devices?.results ?? [];

/** The slices of a pool's newest generation. */
export function newest(slices: readonly ResourceSlice[]): ResourceSlice[] {
  const generationOf = ({ spec }: ResourceSlice): number => Number(spec.pool.generation ?? 0);
  const generation = slices.reduce((most, slice) => Math.max(most, generationOf(slice)), 0);
  return slices.filter((slice) => generationOf(slice) === generation);
}

/** A toleration without a limit prevails. Of the others, the shortest counts from the taint's `timeAdded`. */
function evictionTime(taint: DeviceTaint, { tolerations = [] }: DeviceRequestAllocationResult): number {
  if (taint.effect !== 'NoExecute') return Infinity;
  const limits = tolerations.filter((one) => tolerates(one, taint)).map((one) => one.tolerationSeconds ?? Infinity);
  if (limits.length === 0) return 0;
  if (limits.includes(Infinity)) return Infinity;
  return (parseTime(taint.timeAdded) ?? 0) + Math.max(0, Math.min(...limits.map(Number))) * 1000;
}

/**
 * The taints that evict a pod on `nodeName` which uses the claim, now or later. A node can publish a slice under the name
 * of any pool, so the slices of other nodes do not count.
 */
export function dueTaints(claim: ResourceClaim, nodeName: string, { rules, slicesOf }: TaintSources): DueTaint[] {
  const all = devicesOf(claim).flatMap((result): DueTaint[] => {
    const ofRules = rules
      .filter((rule) => ruleSelects(rule, result))
      .map((rule) => ({ at: evictionTime(rule.spec.taint, result), rule }));

    const slices = slicesOf(poolKeyOf(result)).filter(({ spec }) => (spec.nodeName ?? nodeName) === nodeName);
    const ofSlices = newest(slices).flatMap((slice) => {
      const taints = slice.spec.devices?.find(({ name }) => name === result.device)?.taints ?? [];
      return taints.map((taint) => ({ at: evictionTime(taint, result), slice }));
    });
    return [...ofRules, ...ofSlices];
  });
  return all.filter(({ at }) => at < Infinity);
}

import type { Diagnosis } from '../../apimachinery/balsa/pod-diagnosis.ts';
import { unitsOf } from '../../apimachinery/quantity.ts';
import type { Container, Pod } from '../../apimachinery/types/core-v1.ts';

/** runc needs about 6 MiB of the limit to start a container. */
export const minStartBytes = 8 << 20;

/** Only for a start that has failed: crun gets by with less. `prefix`: the container's place, for a diagnosis of the pod. */
export function tinyMemoryLimit({ spec }: Pod, container: Container, prefix = ''): Diagnosis | undefined {
  const own = container.resources?.limits?.['memory'];
  const limit = own ?? spec.resources?.limits?.['memory'];
  const bytes = unitsOf(limit);
  if (bytes === 0 || bytes >= minStartBytes) return undefined;
  return {
    reason: 'MemoryLimitTooLow',
    field: `${own === undefined ? 'spec.' : prefix}resources.limits.memory`,
    finding: `the memory limit ${limit} is ${bytes} byte${bytes === 1 ? '' : 's'}, too little to start a container`,
    remedy: 'raise it; the unit for mebibytes is Mi, while m means thousandths of a byte',
  };
}

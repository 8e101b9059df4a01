import { milliOf, unitsOf } from '../../apimachinery/quantity.ts';
import { specAmounts, withOverhead } from '../../apimachinery/quota-usage.ts';
import type { Pod } from '../../apimachinery/types/core-v1.ts';
import { nodes } from '../../apimachinery/types/resources.ts';
import type { Registry } from '../registry/registry.ts';
import { type AdmissionPlugin, refusal } from './admission.ts';

/** Refuses a resize that the pod's node could not grant even if it were empty. */
export function podResizeValidator(registry: () => Registry): AdmissionPlugin {
  return {
    name: 'PodResizeValidator',
    operations: ['UPDATE'],
    resources: ['pods'],
    seesAll: true,
    validate(request) {
      if (request.subresource !== 'resize') return;
      const pod = request.object as Pod;
      if (pod.metadata.generation === request.old?.metadata?.generation) return;
      const allocatable = registry().cached(nodes, pod.spec.nodeName ?? '')?.status?.allocatable;
      if (allocatable === undefined) return;
      const requests = withOverhead(specAmounts(pod.spec, 'requests'), pod, 'requests');
      const shortages = Object.entries({ cpu: milliOf, memory: unitsOf }).flatMap(([name, measure]) => {
        const [wanted, most] = [measure(requests.get(name)?.toString()), measure(allocatable[name])];
        return wanted > most ? `${name}, requested: ${wanted}, allocatable: ${most}` : [];
      });
      if (shortages.length === 0) return;
      const error = refusal(request, `node didn't have enough allocatable resources: ${shortages.join('; ')}`);
      error.status.details!.causes = [{ reason: 'NodeCapacity' }];
      throw error;
    },
  };
}

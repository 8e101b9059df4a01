import { featuresToUpdate, hasFeature } from '../../apimachinery/node-features.ts';
import type { Pod } from '../../apimachinery/types/core-v1.ts';
import { nodes } from '../../apimachinery/types/resources.ts';
import type { Registry } from '../registry/registry.ts';
import { type AdmissionPlugin, refusal } from './admission.ts';

/** Refuses a change of a pod that the kubelet of its node would not carry out. Only a resize can be one. */
export function declaredFeatureValidator(registry: () => Registry): AdmissionPlugin {
  return {
    name: 'NodeDeclaredFeatureValidator',
    operations: ['UPDATE'],
    resources: ['pods'],
    seesAll: true,
    validate(request) {
      const pod = request.object as Pod;
      if (request.subresource !== 'resize' || !pod.spec.nodeName) return;
      const needed = featuresToUpdate(pod, request.old as Pod);
      if (needed.length === 0) return;

      const named = `node ${JSON.stringify(pod.spec.nodeName)}`;
      const node = registry().cached(nodes, pod.spec.nodeName);
      if (node === undefined) throw refusal(request, `${named} not found`);
      const missing = needed.filter((feature) => !hasFeature(node, feature)).map(({ name }) => name);
      if (missing.length === 0) return;
      throw refusal(request, `pod update requires features ${missing.join(', ')} which are not available on ${named}`);
    },
  };
}

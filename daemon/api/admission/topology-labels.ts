import type { Binding, Pod } from '../../apimachinery/types/core-v1.ts';
import { nodes } from '../../apimachinery/types/resources.ts';
import type { Registry } from '../registry/registry.ts';
import type { AdmissionPlugin } from './admission.ts';

const copied = ['topology.kubernetes.io/region', 'topology.kubernetes.io/zone'];

/**
 * Copies the node's region and zone labels to a pod when the pod is bound,
 * so that its containers can read them through the downward API (KEP-4742).
 */
export function topologyLabels(registry: () => Registry): AdmissionPlugin {
  return {
    name: 'PodTopologyLabels',
    operations: ['CREATE'],
    resources: ['pods'],
    seesAll: true,
    admit({ object, subresource }) {
      if (subresource !== '' && subresource !== 'binding') return;
      const subject = object as Pod | Binding;
      // A binding's labels become its pod's.
      const nodeName = 'target' in subject ? subject.target.name : (subject as Pod).spec?.nodeName;
      if (!nodeName) return;
      const labels = registry().cached(nodes, nodeName)?.metadata.labels ?? {};
      const own = copied.filter((name) => labels[name] !== undefined);
      if (own.length === 0) return;
      subject.metadata ??= {};
      const { metadata } = subject;
      metadata.labels = { ...metadata.labels, ...Object.fromEntries(own.map((name) => [name, labels[name]!])) };
    },
  };
}

import { isForeignMirrorPod } from '../../apimachinery/mirror-pod.ts';
import type { Pod } from '../../apimachinery/types/core-v1.ts';
import { type AdmissionPlugin, refusal } from './admission.ts';

/**
 * Part of `--strict-namespaces`. A node chooses the namespace and the labels of its mirror pods, and could so become
 * an endpoint of any Service, or a peer of any NetworkPolicy.
 */
export const denyForeignMirrorPods: AdmissionPlugin = {
  name: 'DenyForeignMirrorPods',
  operations: ['CREATE'],
  resources: ['pods'],
  validate(request) {
    if (request.subresource !== '' || !isForeignMirrorPod(request.object as Pod)) return;
    throw refusal(
      request,
      "the cluster's --strict-namespaces allows mirror pods only in kube-system: set that namespace in the static pod's manifest",
    );
  },
};

import {
  deployments,
  persistentvolumeclaims,
  persistentvolumes,
  replicasets,
  services,
} from '../../apimachinery/types/resources.ts';
import { mapSelector, selecting } from '../../client/label-index.ts';
import type { ControllerContext } from '../../controllers/controller-context.ts';
import { joinKey } from '../../controllers/object-key.ts';
import type { ReplacementLookups } from '../rules/pod-replacement.ts';

/** Answers `whyRunsOnce` and `whyNotReplaceable` from the shared caches. */
export function replacementLookups(context: ControllerContext): ReplacementLookups {
  const sets = context.informer(replicasets);
  const owners = context.informer(deployments);
  const claims = context.informer(persistentvolumeclaims);
  const volumes = context.informer(persistentvolumes);
  const serviceInformer = context.informer(services);
  return {
    replicaSet: (namespace, name) => sets.lister.get(joinKey(namespace, name)),
    deployment: (namespace, name) => owners.lister.get(joinKey(namespace, name)),
    servicesOf: (pod) => selecting(serviceInformer, mapSelector, pod),
    claim: (namespace, name) => claims.lister.get(joinKey(namespace, name)),
    volume: (name) => volumes.lister.get(name),
  };
}

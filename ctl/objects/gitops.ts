import type { KubernetesObject } from '../../daemon/apimachinery/resource.ts';

function deployerOf({ metadata }: KubernetesObject): string | undefined {
  const { 'kustomize.toolkit.fluxcd.io/name': name, 'kustomize.toolkit.fluxcd.io/namespace': namespace } =
    metadata?.labels ?? {};
  if (name && namespace) return `Flux's Kustomization ${namespace}/${name}`;
  return metadata?.annotations?.['argocd.argoproj.io/tracking-id'] ? 'Argo CD' : undefined;
}

/** Returns a warning if a GitOps controller applies the object, because its next sync reverts a change made in the cluster. */
export function gitOpsWarning(object: KubernetesObject): string | undefined {
  const deployer = deployerOf(object);
  return deployer && `${deployer} applies it and may revert this change, so make the change in Git too`;
}

import type { StatusResponse } from '../../../proto/generated/cri/runtime/v1/api.ts';
import type { NodeStatus } from '../../apimachinery/types/core-v1.ts';

type HandlerFeature = 'recursiveReadOnlyMounts' | 'userNamespaces';

/**
 * The features that the runtime says that it enforces. A runtime that does not know a CRI field ignores it, as
 * containerd 1.x does with all of these.
 */
export interface RuntimeFeatures {
  /** As the Node's status has them. */
  readonly node: Pick<NodeStatus, 'runtimeHandlers' | 'features'>;
  /** Containers get SELinux labels. */
  readonly seLinux: boolean;
}

export const noFeatures: RuntimeFeatures = { node: {}, seLinux: false };

/** `hostSeLinux` needs a verbose response: containerd applies labels only with `enable_selinux`. */
export function featuresOf({ runtimeHandlers, features, info }: StatusResponse, hostSeLinux: boolean): RuntimeFeatures {
  const handlers = runtimeHandlers
    .map(({ name, features }) => ({
      name,
      features: {
        recursiveReadOnlyMounts: features?.recursiveReadOnlyMounts ?? false,
        userNamespaces: features?.userNamespaces ?? false,
      },
    }))
    // containerd's order changes from call to call.
    .sort((a, b) => (a.name < b.name ? -1 : 1));
  return {
    node: {
      ...(handlers.length > 0 && { runtimeHandlers: handlers }),
      ...(features && { features: { supplementalGroupsPolicy: features.supplementalGroupsPolicy } }),
    },
    seLinux: hostSeLinux && (JSON.parse(info['config'] ?? '{}') as { enableSelinux?: boolean }).enableSelinux !== false,
  };
}

/** `handler`: that of the pod's RuntimeClass, or empty. */
export const handlerHas = ({ node }: RuntimeFeatures, handler: string, feature: HandlerFeature): boolean =>
  node.runtimeHandlers?.find(({ name }) => name === handler)?.features?.[feature] === true;

/** Returns a function that returns the runtime's last answer. It asks if there is none, or `again` is set. */
export function cachedFeatures(ask: () => Promise<RuntimeFeatures>): (again?: boolean) => Promise<RuntimeFeatures> {
  let known: RuntimeFeatures | undefined;
  return async (again = false) => {
    if (known === undefined || again) known = await ask();
    return known;
  };
}

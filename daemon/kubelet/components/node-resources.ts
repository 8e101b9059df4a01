import type { KubeletSettings } from '../../config/kubelet-settings.ts';
import { hostSwapBytes } from '../container/swap.ts';
import type { KubeletContext } from '../context.ts';

type NodeResources = KubeletContext['node'];

/** What a container's limits are computed from. */
export function nodeResources(
  { memoryBytes }: Pick<NodeResources, 'memoryBytes'>,
  { cgroup2, hasSwapController }: Pick<NodeResources, 'cgroup2' | 'hasSwapController'>,
  { swapBehavior, reserved }: KubeletSettings,
  readSwapBytes = hostSwapBytes,
): NodeResources {
  // As upstream, the host keeps as much swap as it reserves memory.
  const swapBytes = (): number => Math.max(0, readSwapBytes() - reserved.memoryBytes);
  return { memoryBytes, cgroup2, hasSwapController, swapBytes: swapBehavior === 'LimitedSwap' ? swapBytes : undefined };
}

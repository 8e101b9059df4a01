import { type ContainerConfig, MountPropagation } from '../../../proto/generated/cri/runtime/v1/api.ts';
import { messagePatterns } from '../message-patterns.ts';

/** Adds the way out to a runtime's error about mount propagation. Any other message stays as it is. */
export function withMountRemedy(message: string, { mounts }: Pick<ContainerConfig, 'mounts'>): string {
  // The error can quote the container's command, or a file of its image.
  const hasPropagation = mounts.some(({ propagation }) => propagation !== MountPropagation.PROPAGATION_PRIVATE);
  if (!hasPropagation || !messagePatterns.runtime.mountNotShared.test(message)) return message;
  return `${message}; run "mount --make-rshared /" on the node, now and at each boot, or remove mountPropagation`;
}

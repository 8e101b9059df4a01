import { messagePatterns } from '../message-patterns.ts';

/** Adds the way out to a runtime's error about mount propagation. Any other message stays as it is. */
export const withMountRemedy = (message: string): string =>
  messagePatterns.runtime.mountNotShared.test(message)
    ? `${message}; run "mount --make-rshared /" on the node, now and at each boot, or remove mountPropagation`
    : message;

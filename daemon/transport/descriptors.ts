import type { Server, Socket } from 'node:net';

let duplicate: ((fd: number) => number) | undefined;

/** Registers the addon's dup(2). Test clusters run without the addon. */
export function enableDuplicates(duplicateDescriptor: (fd: number) => number): void {
  duplicate = duplicateDescriptor;
}

export const canDuplicate = (): boolean => duplicate !== undefined;

/**
 * Returns a duplicate of a socket's file descriptor, which the caller must close. Node has no public API for a socket's
 * descriptor, so callers must handle undefined too.
 */
export function duplicateOf(socket: Server | Socket): number | undefined {
  const own = (socket as { _handle?: { fd?: unknown } | null })._handle?.fd;
  const fd = typeof own === 'number' && own >= 0 ? duplicate?.(own) : undefined;
  return fd !== undefined && fd >= 0 ? fd : undefined;
}

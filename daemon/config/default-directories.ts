/** A node with these directories is its host's own, and has the paths that add-ons expect. Others may share a host. */
export const defaultDataDir = '/var/lib/balsa';
export const defaultRunDir = '/run/balsa';

import { join } from 'node:path';

/** The kubelet's directory for one pod. It exists until the pod has been cleaned up. */
export const podDirectory = (paths: { readonly root: string }, uid: string): string => join(paths.root, 'pods', uid);

import { existsSync } from 'node:fs';
import { join } from 'node:path';

/** Whether a server has served a cluster from this directory. If so, a missing store or key was lost, and must not be created. */
export const hasServed = (dataDir: string): boolean => existsSync(join(dataDir, 'admin.kubeconfig'));

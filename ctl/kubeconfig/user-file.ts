import type { KubeconfigContext } from '../../daemon/client/kubeconfig.ts';
import { type Rewritten, rewriteKubeconfig } from '../client/rewrite-kubeconfig.ts';
import { type Merged, mergeKubeconfig } from './merge.ts';

/** Merges `source` into the kubeconfig at `path`. */
export function mergeIntoFile(path: string, source: KubeconfigContext): Omit<Merged, 'text'> & Rewritten {
  const merge = (text: string): Merged => mergeKubeconfig(text, path, source);
  const { context, currentContext, madePrivate } = rewriteKubeconfig(path, merge, ', or name another file with --to');
  return { context, currentContext, madePrivate };
}

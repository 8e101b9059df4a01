import { readFile } from 'node:fs/promises';
import { ifMissing } from '../lib/errors.ts';

/** Whether this host's NFS server exports the directory, or one above it. `path` must have no links. */
export async function isExportedOverNfs(path: string): Promise<boolean> {
  const table = await readFile('/var/lib/nfs/etab', 'utf8').catch(ifMissing(''));
  const exported: string[] = table.match(/^\/\S*/gm) ?? [];
  return exported.some((root) => `${path}/`.startsWith(root.endsWith('/') ? root : `${root}/`));
}

import { cpSync } from 'node:fs';
import { join } from 'node:path';
import { cached } from '../lib/cache.ts';
import { fetchCondaPackage } from '../lib/conda.ts';

export const helmPackage = 'kubernetes-helm=4.2.0';

/** Returns a cached directory with conda-forge's `helm`, which is linked statically, and `licences/`. `architecture` is Node's name. */
export function fetchHelm(architecture: string = process.arch): string {
  return cached('helm', [helmPackage, architecture], (draft) => {
    const unpacked = fetchCondaPackage(helmPackage, architecture).extracted_package_dir;
    cpSync(join(unpacked, 'bin/helm'), join(draft, 'helm'));
    cpSync(join(unpacked, 'info/licenses'), join(draft, 'licences'), { recursive: true });
  });
}

export function addHelm(architecture: string, stage: string): void {
  if (process.env['ARCHIVE_WITHOUT_HELM'] === (architecture === 'x64' ? 'amd64' : architecture)) return;
  const fetched = fetchHelm(architecture);
  cpSync(join(fetched, 'helm'), join(stage, 'bin/helm'));
  cpSync(join(fetched, 'licences'), join(stage, 'licences/helm'), { recursive: true });
}

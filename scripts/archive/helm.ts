import { cpSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { cached } from '../lib/cache.ts';
import { condaEnvironment } from '../lib/conda.ts';

export const helmPackage = 'kubernetes-helm=4.2.0';

/** Returns a cached directory with conda-forge's `helm`, which is linked statically, and `licences/`. `architecture` is Node's name. */
export function fetchHelm(architecture: string = process.arch): string {
  return cached('helm', [helmPackage, architecture], (draft) => {
    const prefix = condaEnvironment([helmPackage], architecture === 'arm64' ? 'linux-aarch64' : 'linux-64');
    const records = join(prefix, 'conda-meta');
    const record = readdirSync(records).find((name) => name.startsWith('kubernetes-helm-'))!;
    const unpacked: string = JSON.parse(readFileSync(join(records, record), 'utf8')).extracted_package_dir;
    cpSync(join(prefix, 'bin/helm'), join(draft, 'helm'));
    cpSync(join(unpacked, 'info/licenses'), join(draft, 'licences'), { recursive: true });
  });
}

export function addHelm(architecture: string, stage: string): void {
  if (process.env['ARCHIVE_WITHOUT_HELM'] === (architecture === 'x64' ? 'amd64' : architecture)) return;
  const fetched = fetchHelm(architecture);
  cpSync(join(fetched, 'helm'), join(stage, 'bin/helm'));
  cpSync(join(fetched, 'licences'), join(stage, 'licences/helm'), { recursive: true });
}

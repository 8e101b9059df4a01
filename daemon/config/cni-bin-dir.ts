import { existsSync } from 'node:fs';
import { join } from 'node:path';

/** The CNI plugins that pods need. */
export const cniPluginNames: readonly string[] = ['ptp', 'host-local', 'portmap', 'loopback'];

/** The archive has its bundles in `app/`, beside the file `RELEASE`. */
const isArchive = existsSync(new URL('../RELEASE', import.meta.url));

/** Where the archive, distributions and the plugins' own releases install them, in the order of preference. */
export const cniBinDirs: readonly string[] = [
  isArchive ? '/opt/balsa/current/cni' : '/usr/lib/cni',
  '/opt/cni/bin',
  '/usr/libexec/cni',
  '/usr/local/lib/cni',
];

/** The default of `--cni-bin-dir`: the first directory that has all the plugins, or the very first if none has. */
export function defaultCniBinDir(directories: readonly string[] = cniBinDirs): string {
  const hasPlugins = (directory: string): boolean => cniPluginNames.every((name) => existsSync(join(directory, name)));
  return directories.find(hasPlugins) ?? directories[0]!;
}

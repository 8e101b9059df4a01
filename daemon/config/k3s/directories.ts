import { existsSync, realpathSync } from 'node:fs';
import { basename, dirname, join, resolve } from 'node:path';

export const k3sConfigDirectory = '/etc/rancher/k3s';
export const defaultK3sConfig = join(k3sConfigDirectory, 'config.yaml');
export const defaultK3sDataDir = '/var/lib/rancher/k3s';
/** Where `balsactl install` keeps its copies of k3s's files. */
export const copiesDirectory = '/etc/balsa/k3s';

/** Follows links as far as the path exists. */
function realPath(path: string): string {
  if (existsSync(path)) return realpathSync(path);
  return join(realPath(dirname(path)), basename(path));
}

const isBelow = (path: string, directory: string): boolean => `${path}/`.startsWith(`${directory}/`);

/** Whether k3s-uninstall.sh deletes the path. Balsa writes nothing there that it needs. `dataDir` is k3s's. */
export const isK3sPath = (path: string, dataDir: string = defaultK3sDataDir): boolean =>
  [k3sConfigDirectory, defaultK3sDataDir, resolve(dataDir)].some(
    (directory) => isBelow(resolve(path), directory) || isBelow(realPath(resolve(path)), realPath(directory)),
  );

/** Whether a directory that is given as Balsa's `--data-dir` is k3s's, and not yet Balsa's. */
export const isK3sDataDir = (directory: string, k3sDataDir?: string): boolean =>
  !existsSync(join(directory, 'pki')) &&
  (isK3sPath(directory, k3sDataDir) ||
    ['server/token', 'agent/client-kubelet.crt'].some((name) => existsSync(join(directory, name))));

// The files that a node that was configured as k3s writes at its start.
import { chmodSync, chownSync, existsSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { type KubeconfigContext, writeKubeconfig } from '../client/kubeconfig.ts';
import type { Config } from '../config/config.ts';
import { defaultDataDir } from '../config/default-directories.ts';
import { isK3sPath, k3sConfigDirectory } from '../config/k3s/directories.ts';
import { type RestoredOptions, restoredOptionsName } from '../config/restored-options.ts';
import { writeStateFile } from '../data-directory/state-file.ts';
import { errorMessage } from '../lib/errors.ts';
import { httpsUrl, isWildcard } from '../lib/host-port.ts';
import type { Logger } from '../lib/logger.ts';
import { replaceFile } from '../lib/replace-file.ts';

const header = '# Written by balsad, which replaces this file at each start.\n';

/** Keeps k3s's defaults as those of this node, whatever it is started with later. */
export function keepK3sDefaults({ k3s, dataDir }: Config): void {
  if (k3s?.newDefaults === undefined) return;
  const kept: RestoredOptions = { format: 1, options: k3s.newDefaults };
  writeStateFile(join(dataDir, restoredOptionsName), kept);
}

function groupIdOf(group: string): number {
  const fields = readFileSync('/etc/group', 'utf8')
    .split('\n')
    .map((line) => line.split(':'));
  const id = /^\d+$/.test(group) ? group : fields.find(([name]) => name === group)?.[2];
  if (id === undefined) throw new Error(`write-kubeconfig-group: /etc/group has no group ${group}`);
  return Number(id);
}

/** Writes k3s.yaml. Scripts replace its address 127.0.0.1 and its name `default`. A failure is only logged. */
export function writeK3sKubeconfig(
  config: Config,
  credentials: Omit<KubeconfigContext, 'server'>,
  logger: Logger,
): void {
  const { kubeconfig, dataDir } = config.k3s ?? {};
  if (kubeconfig === undefined) return;
  // A node with directories of its own may share the host with others.
  const path =
    kubeconfig.path ?? join(config.dataDir === defaultDataDir ? k3sConfigDirectory : config.runDir, 'k3s.yaml');
  try {
    if (existsSync(path) && !statSync(path).isFile()) throw new Error('it is not a regular file');
    if (existsSync(path) && isK3sPath(path, dataDir) && !readFileSync(path, 'utf8').startsWith(header))
      throw new Error("it is still k3s's. Delete it and restart balsad, or run sudo balsactl kubeconfig");
    const server = httpsUrl(isWildcard(config.bindAddress) ? '127.0.0.1' : config.bindAddress, config.apiPort);
    const text = writeKubeconfig('default', 'default', { ...credentials, server }).replaceAll(
      'default@default',
      'default',
    );
    const before = statSync(path, { throwIfNoEntry: false });
    replaceFile(path, header + text, kubeconfig.mode, { directoryMode: 0o755 });
    // As in k3s, a file such as ~/.kube/config keeps its owner.
    if (before !== undefined) chownSync(path, before.uid, before.gid);
    chmodSync(path, kubeconfig.mode);
    if (kubeconfig.group !== undefined) chownSync(path, -1, groupIdOf(kubeconfig.group));
  } catch (error) {
    logger.warn(`cannot write the kubeconfig ${path}: ${errorMessage(error)}`);
  }
}

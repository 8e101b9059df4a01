// Finds this machine's k3s data directory and node name, and the node that replaces it in the new cluster.
import { X509Certificate } from 'node:crypto';
import { existsSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { hostname } from 'node:os';
import { join } from 'node:path';
import type { Node } from '../../../daemon/apimachinery/types/core-v1.ts';
import { defaultK3sConfig, defaultK3sDataDir } from '../../../daemon/config/k3s/directories.ts';
import { k3sConfigFiles, lastText, readK3sConfigFiles } from '../../../daemon/config/k3s/settings.ts';
import { findK3sServices, type K3sService } from '../../installation/k3s-service.ts';
import { ifAbsent } from '../volumes/old-directory.ts';
import type { VolumeFlags } from '../volumes/plan.ts';

function dataDirOf(service: K3sService | undefined, root: string): string {
  const flag = (name: string): string | undefined => service && lastText(service.flags, name);
  const variable = (name: string): string | undefined => service?.environment.get(name)?.text;
  const files = k3sConfigFiles(flag('config') || variable('K3S_CONFIG_FILE') || join(root, defaultK3sConfig));
  return (
    flag('data-dir') ||
    lastText(readK3sConfigFiles(files, []), 'data-dir') ||
    variable('K3S_DATA_DIR') ||
    defaultK3sDataDir
  );
}

/** Finds k3s's data directory from this machine's files, which only root writes. An agent may also have an unused server unit. */
export const oldDataDir = (root = '/'): string =>
  process.env['K3S_DATA_DIR'] ||
  [...findK3sServices(root), undefined]
    .map((service) => dataDirOf(service, root))
    .find((directory) => existsSync(join(directory, 'agent'))) ||
  defaultK3sDataDir;

export async function oldNodeName(dataDir: string): Promise<string> {
  const certificate = await readFile(join(dataDir, 'agent/client-kubelet.crt')).catch(ifAbsent);
  const name = certificate && /^CN=system:node:(.+)$/m.exec(new X509Certificate(certificate).subject)?.[1];
  return name ?? hostname().toLowerCase();
}

/** Finds the new node by name only, because a hostile node could report this machine's addresses to get its private images. */
export async function findSuccessor(
  dataDir: string,
  nodes: readonly Node[],
  flags: VolumeFlags,
): Promise<string | undefined> {
  const old = flags.oldNode ?? (await oldNodeName(dataDir));
  const pair = flags.node?.split(',').find((one) => one.startsWith(`${old}=`));
  const name = pair?.slice(old.length + 1) ?? old;
  return nodes.some(({ metadata }) => metadata.name === name) ? name : undefined;
}

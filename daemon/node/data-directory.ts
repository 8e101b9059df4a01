import { readdirSync, realpathSync, statSync } from 'node:fs';
import { chmod, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { isolatedFiles } from '../lib/isolated-files/isolated-files.ts';
import type { Logger } from '../lib/logger.ts';
import { makeDurableDirectory } from '../lib/replace-file.ts';

/** The entries that balsad makes in a data directory: see docs/reference/data-directory.md. */
export const ownEntries =
  /^(store|store-position|history|snapshots|local-path|pki|restoring|replaced-[\w.-]+|removed|kubelet|kubelet-memory|logs|checkpoint|plugin-versions|settings-files|restic-cache|restore-test|snapshot-upload|containerd|cri-dockerd|cni|ingress|audit(-[\dT.-]+)?\.log|(format|cluster|external-etcd|notifications|restored-options|runtime|settings)\.json|(admin|node)\.kubeconfig)(\.new)?$/;
/** Directories that the host's other programs keep their files in. */
export const sharedDirectories = [
  '/',
  '/run',
  '/tmp',
  '/var',
  '/var/lib',
  '/var/tmp',
  '/etc',
  '/home',
  '/root',
  '/opt',
  '/srv',
];

/** Users and mkfs put these into a directory that is balsad's alone. */
const expectedEntries = ['manifests', 'static', 'images', 'lost+found'];
/** These hold pods' files, whose modes are the pods' choice. */
const podDirectories = ['kubelet', 'local-path', 'logs'];

/**
 * Makes the data directory, or closes an existing one to the host's other users. Where other programs have directories in it, as
 * at the top of a shared disk, only balsad's own are closed.
 */
export async function makePrivateDataDirectory(dataDir: string, logger: Logger): Promise<void> {
  const close = async (directory: string, isThere: boolean): Promise<void> => {
    try {
      if (!isThere) return makeDurableDirectory(directory, 0o700);
      // The directory of volumes may be a share that hangs.
      const files = directory === join(dataDir, 'local-path') ? isolatedFiles(directory) : { stat, chmod };
      const { mode } = await files.stat(directory);
      if ((mode & 0o077) !== 0) await files.chmod(directory, mode & 0o7700);
    } catch (err) {
      logger.warn({ err }, `other users of this host may reach Secrets and volumes: run chmod 700 ${directory}`);
    }
  };
  makeDurableDirectory(dataDir, 0o700);
  if ((statSync(dataDir).mode & 0o077) === 0) return;
  const entries = readdirSync(dataDir, { withFileTypes: true });
  const names = entries
    .filter((entry) => entry.isDirectory() && !expectedEntries.includes(entry.name))
    .map(({ name }) => name);
  const ours = names.filter((name) => ownEntries.test(name));
  if (ours.length === names.length && !sharedDirectories.includes(realpathSync(dataDir))) return close(dataDir, true);
  logger.warn(
    `${dataDir} holds other directories too, so only balsad's own are closed to other users: prefer a --data-dir of its own`,
  );
  const present = entries.map(({ name }) => name);
  for (const name of new Set([...ours, ...podDirectories])) await close(join(dataDir, name), present.includes(name));
}

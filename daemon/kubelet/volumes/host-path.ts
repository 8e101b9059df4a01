import { mkdir } from 'node:fs/promises';
import { ifMissing } from '../../lib/errors.ts';
import { type FileType, hasType, isolatedFiles } from '../../lib/isolated-files/isolated-files.ts';
import { fromCustomary } from '../customary-root.ts';
import { diagnosed } from '../diagnosis/diagnosed-error.ts';
import type { KubeletPaths } from '../paths.ts';
import type { VolumePlugin } from './plugin.ts';

interface TypeRule {
  readonly type: FileType;
  readonly what: string;
}

const rules: Readonly<Record<string, TypeRule>> = {
  Directory: { type: 'S_IFDIR', what: 'a directory' },
  File: { type: 'S_IFREG', what: 'a file' },
  Socket: { type: 'S_IFSOCK', what: 'a socket file' },
  CharDevice: { type: 'S_IFCHR', what: 'a character device' },
  BlockDevice: { type: 'S_IFBLK', what: 'a block device' },
};

/** Creates what the `...OrCreate` types allow, and rejects unless `path` is of the type asked for. */
export async function checkHostPath(path: string, type: string, advice = ''): Promise<void> {
  if (type === '') return;
  const files = isolatedFiles(path);
  const existing = () => files.stat(path).catch(ifMissing(undefined));
  if (type === 'DirectoryOrCreate' && (await existing()) === undefined) await files.mkdir(path, { recursive: true });
  if (type === 'FileOrCreate' && (await existing()) === undefined) await files.appendFile(path, '', { mode: 0o644 });
  const rule = rules[type.replace('OrCreate', '')];
  if (rule === undefined) throw new Error(`${type} is an invalid volume type`);
  const found = await existing();
  if (found === undefined || !hasType(found, rule.type))
    throw diagnosed(new Error(`hostPath type check failed: ${path} is not ${rule.what}${advice}`), {
      reason: 'HostPathMismatch',
      field: `hostPath.${found === undefined ? 'path' : 'type'}`,
      finding: `${path} ${found === undefined ? 'does not exist on the node' : `is not ${rule.what}`}${advice}`,
      remedy: advice
        ? "set the hostPath to this node's CRI socket; a pod that needs Docker's API needs Docker on the node"
        : 'correct the path or its type, or create it on the node',
    });
}

/** A node with a private layout gives its pods its own directories under the customary names. */
const pathOnHost = (paths: KubeletPaths, path = ''): string =>
  paths.privateNetns !== undefined && /^(\/var)?\/run\/netns\/?$/.test(path)
    ? paths.privateNetns
    : fromCustomary(paths, path);

/** Add-ons name the socket of the runtime that they expect. */
const socketAdvice = ({ runtimeSocket }: KubeletPaths, path: string): string =>
  runtimeSocket && path !== runtimeSocket && /\/(containerd|crio|docker|dockershim|cri-dockerd)\.sock$/.test(path)
    ? `. This node's CRI socket is ${runtimeSocket}`
    : '';

export const hostPath: VolumePlugin = {
  name: 'kubernetes.io/host-path',
  handles: (volume) => volume.hostPath !== undefined,
  async setUp({ volume, paths }) {
    const { type = '' } = volume.hostPath ?? {};
    const path = pathOnHost(paths, volume.hostPath?.path);
    // containerd makes it only for the first pod with a network of its own.
    if (path === paths.privateNetns) await mkdir(path, { recursive: true });
    await checkHostPath(path, type, socketAdvice(paths, path));
    return { path, readOnly: false };
  },
  // Upstream checks the type only before the pod's first start.
  existing: async ({ volume, paths }) => ({ path: pathOnHost(paths, volume.hostPath?.path), readOnly: false }),
  // The host's files are not ours to remove.
  tearDown: async () => {},
};

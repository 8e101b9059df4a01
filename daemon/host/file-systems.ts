import { stat } from 'node:fs/promises';
import type { FilesystemUsage } from '../../proto/generated/cri/runtime/v1/api.ts';
import type { Logger } from '../lib/logger.ts';

/** Where the node keeps what pods write. `images`: only when images and layers have a file system of their own. */
export interface FileSystems {
  readonly node: string;
  readonly images?: string;
}

export interface FileSystemSources {
  readonly runtime: { imageFsInfo(): Promise<readonly FilesystemUsage[]> };
  readonly paths: { readonly root: string };
  readonly logger: Logger;
}

/** Returns a function that says where the node's file systems are. The runtime is asked until it has answered once. */
export function findFileSystems({ runtime, paths, logger }: FileSystemSources): () => Promise<FileSystems> {
  const node = paths.root;
  let found: FileSystems | undefined;
  return async () => {
    try {
      if (found !== undefined) return found;
      const images = (await runtime.imageFsInfo())[0]?.fsId?.mountpoint;
      const isApart = images !== undefined && (await stat(images)).dev !== (await stat(node)).dev;
      found = isApart ? { node, images } : { node };
      return found;
    } catch (err) {
      logger.debug({ err }, "the image file system is unknown: using the node's file system instead");
      return { node };
    }
  };
}

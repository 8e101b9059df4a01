import { DiskReserve } from '../../host/disk-reserve.ts';
import { findFileSystems } from '../../host/file-systems.ts';
import type { KubeletContext } from '../context.ts';
import type { ImageManager } from '../images/image-manager.ts';
import type { NodeCredentials } from '../images/node-credentials.ts';
import { sha256 } from '../images/pull-records.ts';
import type { NodeImages } from '../images/sharing/image-source.ts';
import type { ImageRelay } from '../images/sharing/relay-client.ts';
import { SharingImageManager, type SharingOptions } from '../images/sharing/sharing-manager.ts';
import type { PrivateRegistry } from '../registries/private-registry.ts';

interface SharingParts
  extends Omit<SharingOptions, 'relay' | 'diskReserve' | 'nodeGrants'>,
    Pick<KubeletContext, 'paths' | 'settings'> {
  readonly relay: ImageRelay | undefined;
  readonly nodeCredentials: NodeCredentials;
  readonly privateRegistry: PrivateRegistry;
}

/** Returns a manager that also gets images from other nodes, and what this node needs to send its own. */
export function shareImages(
  manager: ImageManager,
  parts: SharingParts,
): { images: ImageManager; nodeImages: NodeImages } {
  const { relay, settings } = parts;
  const findDisks = findFileSystems(parts);

  async function nodeGrants(image: string): Promise<string[]> {
    const { auths, problems } = await parts.nodeCredentials(image, undefined);
    const logins = [...auths, ...parts.privateRegistry.allLoginsFor(image)];
    const grants = logins.map((login) => `node:${sha256(JSON.stringify(login))}`);
    // A credential provider fails in the same outage as its registry, and its images must stay private then.
    return problems.length > 0 ? [...grants, 'nobody'] : grants;
  }

  async function diskReserve(signal: AbortSignal): Promise<DiskReserve> {
    const fileSystems = await findDisks();
    const { thresholds } = settings.eviction;
    return DiskReserve.at(fileSystems.images ?? fileSystems.node, {
      fileSystems,
      thresholds,
      files: 'lasting',
      signal,
    });
  }

  const nodeImages = { ...parts, nodeGrants };
  return {
    nodeImages,
    images: relay ? new SharingImageManager(manager, { ...nodeImages, relay, diskReserve }) : manager,
  };
}

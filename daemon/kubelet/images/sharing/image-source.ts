// The sending side: what this node tells a server about an image, and the blobs that it hands out.
import type { ImageOffer } from '../../../apimachinery/balsa/image-sharing.ts';
import type { ContainerRuntime } from '../../runtime/runtime.ts';
import type { ContainerdStore } from '../containerd-store.ts';
import type { ImportedImages } from '../imported-images.ts';
import { anyone, type PullRecords } from '../pull-records.ts';

export interface NodeImages {
  readonly runtime: ContainerRuntime;
  /** Undefined with another runtime. */
  readonly containerdStore: ContainerdStore | undefined;
  readonly importedImages: ImportedImages;
  readonly pullRecords: PullRecords;
  /** The grants that stand for this node's own logins for an image's registry. */
  readonly nodeGrants: (image: string) => Promise<string[]>;
}

export async function offerImage(node: NodeImages, image: string): Promise<ImageOffer | undefined> {
  const present = await node.runtime.imageStatus(image);
  if (present === undefined) return undefined;

  const target = await node.containerdStore?.imageTarget(image);
  const build = node.importedImages.buildOf(image, present.id);
  if (build !== undefined)
    return { id: build.ids[0]!, target, importedAt: build.importedAt, isCopy: build.isCopy, grants: [anyone] };

  const grants = (await node.pullRecords.grantsOf(present.id)) ?? [anyone];
  // Every pod here may use what the node's own login has pulled. Another node needs the same login.
  const logins = grants.includes(anyone) ? await node.nodeGrants(image) : [];
  const offered = logins.length === 0 ? grants : [...grants.filter((grant) => grant !== anyone), ...logins];
  return { id: present.id, target, grants: offered };
}

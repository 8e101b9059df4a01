// Uploads one image of k3s's containerd to one node of the new cluster.
import { anyone } from '../../../daemon/kubelet/images/pull-records.ts';
import type { ImagesResponse } from '../../../proto/generated/balsa/control/v1/images.ts';
import { paced, type StartUpload, type Upload } from '../../cluster/image-upload.ts';
import { formatBytes } from '../../output/columns.ts';
import { showProgress } from '../../output/progress.ts';
import { type ImageArchive, openArchive } from './archive.ts';
import { oldGrantsOf } from './old-grants.ts';
import type { PlannedImage } from './plan.ts';

export interface ImageDisk {
  readonly capacityBytes: number;
  readonly availableBytes: number;
}

/** The kubelets of the new cluster. */
export interface Kubelets {
  list(node: string): Promise<ImagesResponse>;
  disk(node: string): Promise<ImageDisk>;
  readonly startUpload: StartUpload;
}

/** A node keeps each layer both compressed and unpacked. */
const diskBytesPerByte = 3;
/**
 * The share of the node's disk that must stay free after a copy, for images that workloads use and for unused ones. k3s
 * evicts pods below 5% free, and Kubernetes by default below 15%.
 */
const reserve = { used: 0.05, unused: 0.15 };

async function upload(archive: ImageArchive, started: Upload): Promise<void> {
  const { answer, send, isOver, end, cancel } = paced(started);
  using progress = showProgress('', () => archive.bytes);
  const write = async (): Promise<void> => {
    for await (const chunk of archive.chunks()) {
      await send(chunk);
      if (isOver()) break;
      progress.add(chunk.length);
    }
    end();
  };
  try {
    await Promise.all([answer, write()]);
  } catch (error) {
    cancel();
    throw error;
  }
}

/** Copies the image to the node. Returns false if the node has the image already, and throws if the copy fails. */
export async function sendImage(root: string, image: PlannedImage, node: string, kubelets: Kubelets): Promise<boolean> {
  const { images } = await kubelets.list(node);
  const present = images.find(({ name }) => name === image.name);
  // An image of the same name on the node is kept if it was imported there, because it may be newer. If the node pulled it from a
  // registry, it is replaced only by an image that was loaded locally on the old node, which may differ from the registry's.
  if (present !== undefined && (present.imported || !image.isLocal)) return false;
  const archive = await openArchive(root, image);
  const grants = await oldGrantsOf(archive.id);
  const isImport = image.isLocal && grants.includes(anyone);
  if (!isImport && present?.id === archive.id) return false;
  const { capacityBytes, availableBytes } = await kubelets.disk(node);
  const lacking =
    archive.bytes * diskBytesPerByte + capacityBytes * reserve[image.isUsed ? 'used' : 'unused'] - availableBytes;
  if (lacking > 0) throw new Error(`its disk is too full: free ${formatBytes(Math.ceil(lacking))}`);
  process.stderr.write(`Copying the image ${image.name} (${formatBytes(archive.bytes)}) to node ${node}\n`);
  await upload(archive, kubelets.startUpload(node, '', isImport ? [] : grants));
  return true;
}

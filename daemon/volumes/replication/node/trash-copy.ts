// A copy of a replicated volume goes into the trash as an ordinary file-backed volume.
import { dirname, join } from 'node:path';
import { ifMissing } from '../../../lib/errors.ts';
import { isolatedFiles } from '../../../lib/isolated-files/isolated-files.ts';
import { imageIn, imagesName, linkImagesBeside } from '../../directories/node/image.ts';
import { addEntry, type TrashHost, type TrashOrder } from '../../trash/node/put.ts';
import type { CopyFiles } from './copy-files.ts';

/**
 * The copy must have no device. One that was only partly synced is left to the caller, which removes whatever remains.
 *
 * The last step renames the copy's directory, so that no order for that copy can reach the files afterwards.
 */
export async function trashCopy(host: TrashHost, order: TrashOrder, copy: CopyFiles): Promise<void> {
  const { signal } = host;
  const isReplica = await copy.exists(copy.dataFile);
  if (isReplica ? await copy.isInconsistent() : !(await copy.exists(imageIn(copy.directory).file))) return;

  await addEntry(host, order, true, async (link, id) => {
    const files = isolatedFiles(dirname(copy.path), { signal });
    const [images, name] = [dirname(copy.directory), `${order.place.volume}.${id}`];
    await linkImagesBeside(link, images, signal);
    await files.unlink(link).catch(ifMissing(undefined));
    await files.symlink(imageIn(join(imagesName, name)).files, link);
    await files.sync(dirname(link));
    if (isReplica) await copy.releaseImage();
    await files.renameDurably(copy.directory, join(images, name));
  });
}

// Nodes copy an imported image from a running node, so an image that only one node has is lost with it.
import { errorMessage } from '../../daemon/lib/errors.ts';
import { KeyedSemaphore } from '../../daemon/lib/semaphore.ts';
import { ImagesService, type NodeImage } from '../../proto/generated/balsa/control/v1/images.ts';
import { type ConnectionFlags, connect } from '../client/connection.ts';

const timeoutMs = 5000;
const parallelReads = 8;

export interface OnlyImages {
  readonly names: readonly string[];
  readonly notChecked: readonly { what: string; reason: string }[];
}

/** Finds the imported images of `node` of which none of the `others` has the same build. */
export async function findOnlyImages(
  flags: ConnectionFlags,
  node: string,
  others: readonly string[],
): Promise<OnlyImages> {
  using client = connect(flags, ImagesService);
  const notChecked: { what: string; reason: string }[] = [];
  const imagesOn = async (name: string): Promise<NodeImage[]> => {
    try {
      return (await client.list({ node: name }, { timeoutMs })).images;
    } catch (error) {
      notChecked.push({ what: `the images of node ${name}`, reason: errorMessage(error) });
      return [];
    }
  };

  let only = (await imagesOn(node)).filter(({ imported }) => imported);
  const dropCopiesOn = async (other: string): Promise<void> => {
    const copies = only.length === 0 ? [] : await imagesOn(other);
    only = only.filter(({ name, id }) => !copies.some((copy) => copy.name === name && copy.id === id));
  };
  const turns = new KeyedSemaphore(parallelReads);
  await Promise.all(others.map((other) => turns.run('', undefined, () => dropCopiesOn(other))));
  return { names: only.map(({ name }) => name), notChecked };
}

// Lists and copies the images of nodes for a node's removal. This module is loaded only then.
import { Readable } from 'node:stream';
import type { NodeImage } from '../../proto/generated/balsa/control/v1/images.ts';
import { askForImages } from '../control-api/images.ts';
import { readRemoteImage, verifiedArchive } from '../kubelet/images/sharing/verified-archive.ts';
import { withTimeout } from '../lib/bounded-wait.ts';
import type { ImageTransfer } from '../membership/drain/only-images.ts';
import { inProcessCaller } from '../rpc/rest-caller.ts';
import { administrator } from './identities.ts';
import { askImageSource, type ImageSourceAccess, offerOf } from './server-image-relay.ts';

type Api = ImageSourceAccess['api'];

const answerTimeoutMs = 20_000;
const copyTimeoutMs = 3_600_000;

const callerOn = (api: Api) => inProcessCaller(administrator, () => api.connect({ user: administrator }));

export async function listImagesOn(api: Api, node: string, outer: AbortSignal): Promise<NodeImage[]> {
  const signal = withTimeout(outer, answerTimeoutMs);
  return (await askForImages(node, (path) => callerOn(api).stream({ method: 'GET', path, signal }))).images;
}

/** Passes the image through this server, which checks every blob against the build that was asked for. */
export async function copyImage(api: Api, { name, ids, from, to }: ImageTransfer, outer: AbortSignal): Promise<void> {
  const ended = new AbortController();
  const signal = withTimeout(AbortSignal.any([outer, ended.signal]), copyTimeoutMs);
  try {
    const offer = await offerOf({ api, signal: withTimeout(signal, answerTimeoutMs) }, from, name);
    if (offer?.target === undefined) throw new Error('only containerd can send images');

    const { id, target } = offer;
    async function* fetchBlob(digest: string): AsyncIterable<Buffer> {
      yield* await askImageSource({ api, signal }, from, { image: name, id, digest });
    }
    const image = await readRemoteImage(target, ids, fetchBlob);
    const upload = Readable.from(verifiedArchive(name, image, fetchBlob), { objectMode: false });
    upload.on('error', (error) => ended.abort(error));

    const { images } = await askForImages(to, (path) => callerOn(api).stream({ method: 'POST', path, upload, signal }));
    if (!images.some((one) => one.name === name && one.imported)) throw new Error(`${to} does not list it`);
  } catch (error) {
    throw signal.aborted ? signal.reason : error;
  } finally {
    ended.abort();
  }
}

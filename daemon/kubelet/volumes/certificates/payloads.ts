import type { ClusterTrustBundleProjection, PodCertificateProjection } from '../../../apimachinery/types/core-v1.ts';
import { readBeneath } from '../../pod-files/beneath.ts';
import { currentVersion, type Payload, type PayloadFile } from '../atomic-writer.ts';
import { credentialFile } from '../payload.ts';
import type { VolumeRequest } from '../plugin.ts';

/** Well above a key and the longest chain. */
const maxFileBytes = 256 * 1024;

export async function trustBundlePayload(
  request: VolumeRequest,
  projection: ClusterTrustBundleProjection,
): Promise<Payload> {
  const anchors = await request.sources.trustBundle(request.pod, projection, request.signal);
  request.countPayloadFile(anchors.length);
  return new Map([[projection.path, credentialFile(request, Buffer.from(anchors), projection)]]);
}

/**
 * Returns the contents of the files by their paths. A kubelet that has restarted knows no keys, so a running pod keeps the files
 * that it has until the signer answers. The other sources of its volume, such as a token, are refreshed meanwhile.
 */
async function credentialTexts(
  request: VolumeRequest,
  index: number,
  projection: PodCertificateProjection,
): Promise<(readonly [path: string, text: string])[]> {
  const { credentialBundlePath = '', keyPath = '', certificateChainPath = '' } = projection;
  try {
    const { key, chain } = await request.sources.podCertificate(request, index, projection);
    const texts = [
      [credentialBundlePath, key + chain],
      [keyPath, key],
      [certificateChainPath, chain],
    ] as const;
    return texts.filter(([path]) => path !== '');
  } catch (error) {
    const version = request.isRunning ? await currentVersion(request.directory) : undefined;
    if (version === undefined) throw error;
    const paths = [credentialBundlePath, keyPath, certificateChainPath].filter((path) => path !== '');
    const read = (path: string) => readBeneath(request.directory, `${version}/${path}`, maxFileBytes);
    return Promise.all(paths.map(async (path) => [path, String(await read(path))] as const));
  }
}

/** `index` is the projection's place among the volume's sources. */
export async function podCertificatePayload(
  request: VolumeRequest,
  index: number,
  projection: PodCertificateProjection,
): Promise<Payload> {
  const files = new Map<string, PayloadFile>();
  for (const [path, text] of await credentialTexts(request, index, projection)) {
    request.countPayloadFile(text.length);
    files.set(path, credentialFile(request, Buffer.from(text), projection));
  }
  return files;
}

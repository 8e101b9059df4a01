// Finds out which pods could use an image on the old node. Since Kubernetes 1.35, a kubelet keeps a private image from
// pods without its pull secret.
import { readdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { anyone, secretGrant, sha256 } from '../../../daemon/kubelet/images/pull-records.ts';
import { ifAbsent } from '../volumes/old-directory.ts';

/** The used fields of upstream's ImagePulledRecord. */
interface PulledRecord {
  readonly credentialMapping?: Readonly<
    Record<string, { readonly nodePodsAccessible?: boolean; readonly kubernetesSecrets?: readonly { uid: string }[] }>
  >;
}

/**
 * Returns who may use the image, according to the old kubelet's pull record: `anyone`, one entry for each pull secret that the
 * image was pulled with, or `nobody`. The list is never empty. Every directory in `parent` with "kubelet" in its name is
 * searched, because users of CSI drivers may have renamed the kubelet's directory, for example to `kubelet.k3s`.
 */
export async function oldGrantsOf(imageId: string, parent = '/var/lib'): Promise<string[]> {
  for (const directory of (await readdir(parent)).filter((name) => name.includes('kubelet'))) {
    const file = join(parent, directory, `image_manager/pulled/sha256-${sha256(imageId)}`);
    const text = await readFile(file, 'utf8').catch(ifAbsent);
    if (text === undefined) continue;
    const pulls = Object.values(parseRecord(text, file).credentialMapping ?? {});
    if (pulls.some(({ nodePodsAccessible }) => nodePodsAccessible)) return [anyone];
    const grants = pulls.flatMap(({ kubernetesSecrets = [] }) => kubernetesSecrets.map(({ uid }) => secretGrant(uid)));
    return grants.length > 0 ? grants : ['nobody'];
  }
  return [anyone];
}

function parseRecord(text: string, file: string): PulledRecord {
  try {
    return JSON.parse(text) as PulledRecord;
  } catch (cause) {
    throw new Error(`${file}, which says who may use it, is damaged`, { cause });
  }
}

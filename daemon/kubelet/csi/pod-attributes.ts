import type { Pod } from '../../apimachinery/types/core-v1.ts';
import type { CSIDriver } from '../../apimachinery/types/storage-v1.ts';
import { uidOf } from '../container/labels.ts';
import type { BoundToken, VolumeRequest } from '../volumes/plugin.ts';

const defaultTokenSeconds = 3600;

/** Describes the pod that a volume is published for, for drivers that ask with `podInfoOnMount`. */
export function podAttributes(pod: Pod, ephemeral: boolean, driver: CSIDriver | undefined): Record<string, string> {
  if (driver?.spec.podInfoOnMount !== true) return {};
  return {
    'csi.storage.k8s.io/pod.name': pod.metadata.name ?? '',
    'csi.storage.k8s.io/pod.namespace': pod.metadata.namespace ?? '',
    'csi.storage.k8s.io/pod.uid': uidOf(pod),
    'csi.storage.k8s.io/serviceAccount.name': pod.spec.serviceAccountName ?? '',
    'csi.storage.k8s.io/ephemeral': String(ephemeral),
  };
}

/** Tokens of the pod's service account, by audience, for drivers that ask with `tokenRequests`. */
export async function tokenAttributes(
  { pod, sources }: VolumeRequest,
  driver: CSIDriver | undefined,
): Promise<Record<string, string>> {
  const { tokenRequests = [] } = driver?.spec ?? {};
  if (tokenRequests.length === 0) return {};
  const tokens: Record<string, BoundToken> = {};
  for (const { audience = '', expirationSeconds = defaultTokenSeconds } of tokenRequests) {
    const { token, expirationTimestamp } = await sources.serviceAccountToken(pod, audience, expirationSeconds);
    tokens[audience] = { token, expirationTimestamp };
  }
  return { 'csi.storage.k8s.io/serviceAccount.tokens': JSON.stringify(tokens) };
}

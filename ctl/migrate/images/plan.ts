// Which of an old node's images go to which nodes.
import type { Pod, PodSpec } from '../../../daemon/apimachinery/types/core-v1.ts';
import { fullImageName } from '../../../daemon/kubelet/images/reference.ts';
import type { OldImage } from './old-store.ts';

/** A pod, or the template of a workload. */
export interface ImageUser {
  readonly spec?: PodSpec | undefined;
  readonly status?: Pod['status'];
}

export interface PlannedImage extends OldImage {
  readonly isUsed: boolean;
  readonly nodes: readonly string[];
}

/** Matches the images of k3s's own components, from its air-gap archive. Balsa has those components built in. */
const ofK3s = /\/rancher\/(mirrored-|klipper-|local-path-provisioner:)/;

function usesOf({ spec, status }: ImageUser) {
  const node = spec?.nodeName ?? status?.nominatedNodeName;
  const lacksImage = [...(status?.initContainerStatuses ?? []), ...(status?.containerStatuses ?? [])].some(
    ({ state }) => /^(ErrImage|ImagePullBackOff)/.test(state?.waiting?.reason ?? ''),
  );
  const volumes = (spec?.volumes ?? []).map(({ image }) => ({
    image: image?.reference,
    imagePullPolicy: image?.pullPolicy,
  }));
  return [...(spec?.initContainers ?? []), ...(spec?.containers ?? []), ...volumes].map(
    ({ image = '', imagePullPolicy }) => ({
      name: fullImageName(image) ?? '',
      pullsAlways: imagePullPolicy === 'Always',
      node,
      lacksImage,
    }),
  );
}

/**
 * Chooses the images to copy, and the nodes that get each. Images that a workload uses come first. `successor` is the
 * node of `allNodes` that replaces the old node, if that is known.
 */
export function planImages(
  images: readonly OldImage[],
  users: readonly ImageUser[],
  allNodes: readonly string[],
  successor: string | undefined,
): PlannedImage[] {
  const usesByName = Map.groupBy(users.flatMap(usesOf), ({ name }) => name);
  const planned = images.flatMap((image) => {
    const uses = usesByName.get(image.name) ?? [];
    const isUsed = uses.length > 0;
    if (!isUsed && (!image.isLocal || image.name.includes('@') || ofK3s.test(image.name))) return [];
    // If a pod has `imagePullPolicy: Always`, the image is copied as a pulled image, not as an imported one. Balsa
    // never pulls an imported image, so the pod would otherwise get no more updates.
    const isLocal = image.isLocal && !uses.some(({ pullsAlways }) => pullsAlways);
    const wanting = uses.filter(({ lacksImage }) => lacksImage || successor === undefined).map(({ node }) => node);
    const nodes = allNodes.filter((node) => node === successor || wanting.includes(node));
    return { ...image, isLocal, isUsed, nodes: nodes.length > 0 ? nodes : allNodes };
  });
  return planned.sort((one, other) => Number(other.isUsed) - Number(one.isUsed));
}

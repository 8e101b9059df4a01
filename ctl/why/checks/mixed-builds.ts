// A tag may be pushed or imported again. Pods that start afterwards get the new build, and the others keep the old one.
import type { KubernetesObject } from '../../../daemon/apimachinery/resource.ts';
import type { Pod } from '../../../daemon/apimachinery/types/core-v1.ts';
import { nodes } from '../../../daemon/apimachinery/types/resources.ts';
import { type Cause, rated } from '../explanation.ts';
import type { Facts } from '../facts.ts';
import type { Walk } from '../walk.ts';
import { shortName, some } from '../words.ts';
import { changeTemplate } from './pod-owner.ts';

interface Build {
  readonly pod: Pod;
  readonly container: string;
  readonly image: string;
  readonly digest: string;
  /** Two digests tell of two builds only if this is equal. */
  readonly scope: string;
}

// One build has several digests. A runtime reports the registry's for an image that it has pulled, and that of the image's
// config for one that was imported or copied from another node. Either may differ between architectures.
function buildsOf(pod: Pod, facts: Facts): Build[] {
  const { nodeName } = pod.spec;
  const node = facts.list(nodes, { quiet: true })?.find(({ metadata }) => metadata.name === nodeName);
  const platform = node?.metadata.labels?.['kubernetes.io/arch'] ?? nodeName;
  return pod.spec.containers.flatMap(({ name, image = '' }) => {
    const status = pod.status?.containerStatuses?.find((one) => one.name === name);
    const [, source, digest] = /^(.*)sha256:([\da-f]{64})$/.exec(status?.imageID ?? '') ?? [];
    if (digest === undefined || image.includes('@')) return [];
    return { pod, container: name, image, digest, scope: `${name} ${image} ${source} ${platform}` };
  });
}

/** `pods`: the active pods of a ReplicaSet, StatefulSet or DaemonSet. */
export function checkBuilds(workload: KubernetesObject, pods: readonly Pod[], walk: Walk): Cause[] {
  const imageIds = Map.groupBy(
    pods.flatMap(({ status }) => status?.containerStatuses?.filter(({ imageID }) => imageID) ?? []),
    ({ name }) => name,
  );
  const differ = [...imageIds.values()].some((all) => all.some(({ imageID }) => imageID !== all[0]!.imageID));
  if (!walk.facts.thorough || !differ) return [];

  // A rollout is about to replace the pods of an earlier revision.
  const scopes = Map.groupBy(
    pods.flatMap((pod) => buildsOf(pod, walk.facts)),
    ({ pod, scope }) => `${pod.metadata.labels?.['controller-revision-hash']} ${scope}`,
  );
  return [...scopes.values()].flatMap((builds): Cause[] => {
    const byDigest = Map.groupBy(builds, ({ digest }) => digest);
    if (byDigest.size < 2) return [];
    const { container, image } = builds[0]!;
    const evidence = [...byDigest].map(
      ([digest, same]) => `sha256:${digest.slice(0, 12)} runs in ${some(same.map(({ pod }) => shortName(pod)))}`,
    );
    const summary = `its pods run ${byDigest.size} different builds of the image ${image} in container ${container}`;
    const next = 'give each build a tag of its own, or name the image by its digest';
    return [{ ...rated('MixedBuilds'), summary, evidence, ...changeTemplate(workload, walk, next) }];
  });
}

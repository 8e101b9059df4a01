// Whether a pod can follow its replicated volumes to their other node.
import { whyPodStays } from '../../../apimachinery/claim-users.ts';
import { isObject } from '../../../apimachinery/json-value.ts';
import { nodeMatchesPod } from '../../../apimachinery/node-selector.ts';
import { repellingEffects, untoleratedTaint } from '../../../apimachinery/taints.ts';
import type { Node, PersistentVolume, Pod, Taint } from '../../../apimachinery/types/core-v1.ts';
import { nodeMatchesVolume } from '../../directories/rules/node-match.ts';
import type { ClusterView } from './cluster-view.ts';
import { copyOn, isReplicated, replicationOf } from './record.ts';

/** Volume sources without a claim to which a pod on a lost node may still be writing. */
const sharedSources = ['nfs', 'iscsi', 'fc', 'rbd', 'cephfs', 'glusterfs', 'csi'] as const;

/** Kubernetes' own taints stand for states that pass, such as a cordon. */
export const lastingTaintsOf = ({ spec }: Node): Taint[] =>
  spec?.taints?.filter(({ key }) => !key.startsWith('node.kubernetes.io/')) ?? [];

/** Whether the pod was created with its `nodeName`, as its replacement would be. A binding leaves that field without a manager. */
const namesItsNode = ({ metadata }: Pod): boolean =>
  (metadata.managedFields ?? []).some(({ fieldsV1 }) => {
    const spec = isObject(fieldsV1) ? fieldsV1['f:spec'] : undefined;
    return isObject(spec) && 'f:nodeName' in spec;
  });

/** Why no pod like this one ever runs on the node. */
export function whyPodAvoids(pod: Pod, node: Node): string | undefined {
  if (namesItsNode(pod) && pod.spec.nodeName !== node.metadata.name) return 'it sets nodeName';
  if (!nodeMatchesPod(pod, node)) return 'its node selector or node affinity does not match';
  const taint = untoleratedTaint(lastingTaintsOf(node), pod.spec.tolerations, repellingEffects);
  return taint && `it does not tolerate the taint ${taint.key}`;
}

/** The claims that a pod's replacement uses too. Those of generic ephemeral volumes end with the pod. */
export const lastingClaimsOf = ({ spec }: Pod): string[] =>
  (spec.volumes ?? []).flatMap(({ persistentVolumeClaim }) => persistentVolumeClaim?.claimName ?? []);

/** Why the pod may not be replaced while it may still be running. `volumes` are those of its lasting claims. */
export function whyPodIsNotReplaced(pod: Pod, volumes: readonly PersistentVolume[]): string | undefined {
  if (whyPodStays(pod) !== undefined) return 'no controller would create it again';
  if (volumes.length === 0) return 'its ephemeral volume would be deleted with it';

  const plain = volumes.find((volume) => !isReplicated(volume));
  if (plain !== undefined) return `its claim ${plain.spec.claimRef?.name} is not replicated`;

  const shared = pod.spec.volumes?.find((volume) =>
    sharedSources.some((source) => volume[source] !== undefined && !volume[source].readOnly),
  );
  return shared && `it could still be writing to its volume ${shared.name}`;
}

function isUsableOn(node: Node, volume: PersistentVolume): boolean {
  const record = replicationOf(volume);
  if (!record?.copies.length) return nodeMatchesVolume(node, volume);
  const { name = '' } = node.metadata;
  return record.primary === name || copyOn(record, name)?.state === 'Current';
}

/** Why neither the pod nor a replacement would run on the node, even if its replicated volumes went there. */
export function whyPodStaysBehind(pod: Pod, node: Node, view: Pick<ClusterView, 'volumesOf'>): string | undefined {
  const isScheduled = Boolean(pod.spec.nodeName);
  const volumes = view
    .volumesOf(pod)
    .filter(({ spec }) => !isScheduled || lastingClaimsOf(pod).includes(spec.claimRef?.name ?? ''));
  const mayBeRunning = isScheduled && pod.metadata.deletionTimestamp === undefined;
  const obstacle = whyPodAvoids(pod, node) ?? (mayBeRunning ? whyPodIsNotReplaced(pod, volumes) : undefined);
  if (obstacle !== undefined) return obstacle;

  const absent = volumes.find((volume) => !isUsableOn(node, volume));
  return absent && `its claim ${absent.spec.claimRef?.name} has no current copy there`;
}

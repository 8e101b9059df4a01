// Which classes ask for two copies, and which nodes can take one. The scheduler, the provisioner and the leader agree on this.

import { isNodeReady } from '../../../apimachinery/conditions.ts';
import type { Node, PersistentVolume } from '../../../apimachinery/types/core-v1.ts';
import type { StorageClass } from '../../../apimachinery/types/storage-v1.ts';
import { allowsNode } from '../../../apimachinery/volume-match.ts';
import { isSilent } from '../../../node-loss/rules/node-loss.ts';
import { enforceSizeParameter } from '../../directories/rules/size.ts';
import { isLocalPathClass, localPathOf } from '../../directories/rules/volume.ts';
import { replicasParameter, replicationOf } from './record.ts';
import { whyNodeHoldsNoCopy } from './report.ts';

const maxNamedNodes = 3;

export const replicatesVolumes = (storageClass: StorageClass | undefined): boolean =>
  storageClass?.parameters?.[replicasParameter] === '2' && isLocalPathClass(storageClass);

/** A replicated volume is file-backed, so its size is always enforced. */
export const classEnforcesSize = (storageClass: StorageClass | undefined): boolean =>
  storageClass?.parameters?.[enforceSizeParameter] === 'true' || replicatesVolumes(storageClass);

export function whyReplicasAreRefused({ parameters = {} }: StorageClass): string | undefined {
  const replicas = parameters[replicasParameter] ?? '1';
  if (replicas !== '1' && replicas !== '2')
    return `the parameter ${replicasParameter} of the class must be "1" or "2", not ${JSON.stringify(replicas)}`;
  if (replicas === '2' && parameters[enforceSizeParameter] === 'false')
    return `a replicated volume always has an enforced size: remove the parameter ${enforceSizeParameter} from the class`;
  return undefined;
}

/** With this taint, an administrator says that the machine is off. */
export const isOutOfService = ({ spec }: Node): boolean =>
  spec?.taints?.some(({ key }) => key === 'node.kubernetes.io/out-of-service') ?? false;

export const isNodeUp = (node: Node | undefined): boolean =>
  node !== undefined && isNodeReady(node) && !isSilent(node) && !isOutOfService(node);

/** Why the node gets no new copy now. Free space is not looked at. */
export function whyNodeTakesNoCopy(node: Node, storageClass?: StorageClass): string | undefined {
  const { name } = node.metadata;
  if (storageClass !== undefined && !allowsNode(storageClass, node))
    return `node ${name} is not in the allowedTopologies of the class`;
  if (!isNodeUp(node)) return `node ${name} is not Ready`;
  return whyNodeHoldsNoCopy(node) ?? (node.spec?.unschedulable ? `node ${name} is cordoned` : undefined);
}

/** Joins the reasons for which nodes take no copy. */
export function describeRefusals(refusals: readonly string[]): string {
  if (refusals.length === 0) return 'add a node';
  const more = refusals.length > maxNamedNodes ? [`and ${refusals.length - maxNamedNodes} more`] : [];
  return [...[...refusals].sort().slice(0, maxNamedNodes), ...more].join('; ');
}

/** Why no new replicated volume can be made now. Free space is not looked at. */
export function whyClusterCannotReplicate(nodes: readonly Node[], storageClass?: StorageClass): string | undefined {
  const refusals = nodes.flatMap((node) => whyNodeTakesNoCopy(node, storageClass) ?? []);
  if (nodes.length - refusals.length >= 2) return undefined;
  return `a replicated volume needs two nodes that can hold a copy: ${describeRefusals(refusals)}`;
}

/** The node to which the volume is on its way, if any. A new pod waits for that, or it would keep the volume where it is. */
export function nextNodeOf(volume: PersistentVolume): string | undefined {
  const record = replicationOf(volume);
  if (record === undefined || record.copies.length === 0) return undefined;
  return record.request?.to ?? (record.primary === localPathOf(volume)?.node ? undefined : record.primary);
}

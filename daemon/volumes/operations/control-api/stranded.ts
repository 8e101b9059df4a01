import type { NodeVolume } from '../../../../proto/generated/balsa/control/v1/nodes.ts';
import { keyOf } from '../../../apimachinery/object-key.ts';
import type { Node, PersistentVolume } from '../../../apimachinery/types/core-v1.ts';
import { nodes, persistentvolumeclaims, persistentvolumes } from '../../../apimachinery/types/resources.ts';
import type { ApiClient } from '../../../client/api-client.ts';
import { nodeMatchesVolume } from '../../directories/rules/node-match.ts';
import { isToBeDeleted, localPathOf } from '../../directories/rules/volume.ts';
import { lookupIn } from '../../replication/rules/copy-health.ts';
import { replicationHealth } from '../../replication/rules/health.ts';
import { isNodeUp } from '../../replication/rules/placement.ts';
import { copyOn, peerOf, type Replication, replicationOf } from '../../replication/rules/record.ts';
import { isLeftBehind } from '../../replication/rules/transitions.ts';

/** A copy on a node that is down does not count, because that node may never return. */
function hasLastCurrentCopy(name: string, all: readonly Node[], record: Replication): boolean {
  const [own, peer] = [copyOn(record, name), peerOf(record, name)];
  if (isLeftBehind(own) || own?.state === 'Syncing') return false;
  return peer?.state !== 'Current' || !isNodeUp(all.find((node) => keyOf(node) === peer.node));
}

function isOnlyOn(name: string, all: readonly Node[], volume: PersistentVolume): boolean {
  const record = replicationOf(volume);
  if (record?.copies.length) return hasLastCurrentCopy(name, all, record);
  const local = localPathOf(volume);
  if (local !== undefined) return local.node === name;
  const { spec, status } = volume;
  const hasData = status?.phase === 'Bound' || status?.phase === 'Released';
  if ((spec.local ?? spec.hostPath) === undefined || spec.nodeAffinity === undefined || !hasData) return false;
  const [only, second] = all.filter((node) => nodeMatchesVolume(node, volume));
  return only?.metadata.name === name && second === undefined;
}

/**
 * Lists the volumes whose data is only on this node. Generic ephemeral volumes, and volumes that are being deleted, are left out.
 */
export async function volumesOn(client: ApiClient, node: string): Promise<NodeVolume[]> {
  const all = (await client.list(nodes)).items;
  const volumes = (await client.list(persistentvolumes)).items.filter(
    (volume) => isOnlyOn(node, all, volume) && !isToBeDeleted(volume),
  );
  if (volumes.length === 0) return [];
  const claims = new Map((await client.list(persistentvolumeclaims)).items.map((claim) => [claim.metadata.uid, claim]));
  return volumes.flatMap((volume) => {
    const claim = claims.get(volume.spec.claimRef?.uid);
    if (claim?.metadata.ownerReferences?.some(({ kind, controller }) => kind === 'Pod' && controller)) return [];
    const { namespace = '', name = '' } = claim?.metadata ?? {};
    const canMove = claim !== undefined && localPathOf(volume)?.node === node;
    return [{ volume: keyOf(volume), namespace, claim: name, canMove }];
  });
}

export interface ReplicationAtRemoval {
  /** The way out for each stranded replicated volume whose node is down, as `balsactl status` gives it. */
  readonly advice: ReadonlyMap<string, string>;
  /** The claims that have a copy on the node, and their up-to-date copy elsewhere. */
  readonly leftWithOneCopy: readonly string[];
}

export async function replicationAtRemovalOf(client: ApiClient, node: string): Promise<ReplicationAtRemoval> {
  const all = (await client.list(nodes)).items;
  const nodeNamed = lookupIn(all);
  const advice = new Map<string, string>();
  const leftWithOneCopy: string[] = [];
  for (const volume of (await client.list(persistentvolumes)).items) {
    const record = replicationOf(volume);
    if (record === undefined || copyOn(record, node) === undefined || volume.status?.phase !== 'Bound') continue;

    const claim = `${volume.spec.claimRef?.namespace}/${volume.spec.claimRef?.name}`;
    const health = replicationHealth(volume, nodeNamed);
    if (!hasLastCurrentCopy(node, all, record)) leftWithOneCopy.push(claim);
    else if (health?.state === 'Waiting' && health.next) advice.set(keyOf(volume), `For ${claim}, ${health.next}`);
  }
  return { advice, leftWithOneCopy };
}

const maxNamed = 20;

export function describeVolumes(volumes: readonly NodeVolume[]): string {
  const names = volumes.map(({ volume, namespace, claim }) => (claim === '' ? volume : `${namespace}/${claim}`));
  const more = names.length > maxNamed ? `, and ${names.length - maxNamed} more` : '';
  return `${names.slice(0, maxNamed).join(', ')}${more}`;
}

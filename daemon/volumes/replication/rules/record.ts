// The store's record of a replicated volume: which copies it has, and which of them are current.
import { basename, isAbsolute } from 'node:path';
import type { PersistentVolume } from '../../../apimachinery/types/core-v1.ts';
import type { TrashedCopy } from '../../trash/rules/trash.ts';

/** Parameter of a StorageClass: "1" or "2". */
export const replicasParameter = 'replicas';
/** Annotation of a volume: its `Replication`, as JSON. */
export const replicationAnnotation = 'balsa.io/replication';
/** Annotation of a Node, which may not list volumes: those that name it in their record, separated by commas. */
export const replicatedVolumesAnnotation = 'balsa.io/replicated-volumes';

const copyStates = [
  /** The first copy: an ordinary file-backed volume, below which its node is to put DRBD. */
  'Seed',
  /** The second copy, which its node is to create empty. */
  'New',
  /** It may lack acknowledged writes, and the primary does not connect to it. */
  'Outdated',
  /** The primary connects to it, and sends it the changed blocks. */
  'Syncing',
  /** It has every acknowledged write, unless its own kernel knows otherwise. */
  'Current',
  /** Its machine restarted, its disk failed, or the store was restored. Only the other copy can tell what it lacks. */
  'Unconfirmed',
  /** Its disk and the record disagree, because one of them was restored. The volume waits for a user's choice. */
  'Disputed',
] as const;
export type CopyState = (typeof copyStates)[number];

export interface CopyLocation {
  /** Eight hexadecimal digits. A copy that is rebuilt gets another ID, also on the same node. */
  readonly id: string;
  readonly node: string;
  /** The volume's path while this copy is the primary. */
  readonly path: string;
}

export interface Copy extends CopyLocation {
  readonly state: CopyState;
  /** How often its node has decided about the other copy. Its disk has the same count, which exposes a restore of either. */
  readonly decisions: number;
  /** Set by a takeover and by a restore of the store. Until its node checks in, that node may be a primary by an older record. */
  readonly mustCheckIn?: true;
  /** A user's order to a `Seed`: the copy at its path becomes this one, though the record has never named it. */
  readonly takesUnlisted?: true | undefined;
}

export interface FormerCopy extends CopyLocation {
  /** `Delete` is the order to its node, which then removes the entry. */
  readonly fate: 'Keep' | 'Delete';
  /** The ID of the operation that has replaced the copy, and orders its deletion once the new files are checked. */
  readonly replacedBy?: string | undefined;
  /** Set with the fate `Delete` if the copy goes into its node's trash. */
  readonly trashAs?: TrashedCopy | undefined;
}

export interface Replication {
  /** One or two, on different nodes. None if the volume is no longer replicated, but has former copies. */
  readonly copies: readonly Copy[];
  /** The node whose copy may be mounted. The PersistentVolume's node affinity follows it. */
  readonly primary: string;
  /** The leader's request for another primary. A `Switch` waits until no pod uses the volume, and a `Failover` does not. */
  readonly request?: { readonly type: 'Switch' | 'Failover'; readonly to: string } | undefined;
  /** The TCP port on both nodes. The leader chooses it with the second copy. */
  readonly port?: number | undefined;
  readonly formerCopies?: readonly FormerCopy[] | undefined;
}

export const copyOn = ({ copies }: Replication, node: string): Copy | undefined =>
  copies.find((copy) => copy.node === node);

export const peerOf = ({ copies }: Replication, node: string): Copy | undefined =>
  copies.find((copy) => copy.node !== node);

/** It grows each time that a copy is outdated, invited or confirmed. */
export const sumOfDecisions = ({ copies }: Replication): number =>
  copies.reduce((sum, { decisions }) => sum + decisions, 0);

/** The record of a volume that has just got its files. */
export const seededAt = (location: CopyLocation): Replication => ({
  copies: [{ ...location, state: 'Seed', decisions: 0 }],
  primary: location.node,
});

/** The Secret with which the two copies authenticate each other, under the key `secret`. Each pair has its own. */
export const secretOf = (volume: string, { copies }: Replication): { namespace: string; name: string } => ({
  namespace: 'kube-system',
  name: ['balsa-drbd', volume, ...copies.map(({ id }) => id).sort()].join('-'),
});

function isWhole({ copies, primary, port = 0, formerCopies = [] }: Replication, volume: string): boolean {
  const isLocation = ({ id, node, path }: CopyLocation): boolean =>
    /^[0-9a-f]{8}$/.test(id) && typeof node === 'string' && isAbsolute(path) && basename(path).startsWith(`${volume}_`);
  const nodes = new Set(copies.map(({ node }) => node));
  return (
    [...copies, ...formerCopies].every(isLocation) &&
    copies.every(({ state, decisions }) => copyStates.includes(state) && Number.isSafeInteger(decisions)) &&
    nodes.size === copies.length &&
    (nodes.size === 0 || (nodes.size <= 2 && nodes.has(primary))) &&
    Number.isInteger(port)
  );
}

/** Undefined without a record, or with a damaged one. */
export function replicationOf({ metadata }: PersistentVolume): Replication | undefined {
  const text = metadata.annotations?.[replicationAnnotation];
  if (text === undefined) return undefined;
  try {
    const replication: Replication = JSON.parse(text);
    return isWhole(replication, metadata.name ?? '') ? replication : undefined;
  } catch {
    return undefined;
  }
}

/** A volume with a damaged record counts, so that it is never taken for an ordinary one. */
export const isReplicated = (volume: PersistentVolume): boolean =>
  volume.metadata.annotations?.[replicationAnnotation] !== undefined && replicationOf(volume)?.copies.length !== 0;

export function withReplication(volume: PersistentVolume, replication: Replication): PersistentVolume {
  const annotations = { ...volume.metadata.annotations, [replicationAnnotation]: JSON.stringify(replication) };
  return { ...volume, metadata: { ...volume.metadata, annotations } };
}

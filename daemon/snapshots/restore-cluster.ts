import { createHash, randomUUID } from 'node:crypto';
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { type Config, kebab } from '../config/options.ts';
import { optionRowOf, type RestoredOptions, restoredOptionsName } from '../config/restored-options.ts';
import { type ClusterConfig, readMembership, writeMembership } from '../data-directory/membership-file.ts';
import { holderOf } from '../data-directory/run-dir.ts';
import { writeStateFile } from '../data-directory/state-file.ts';
import { markerName } from '../data-directory/store-choice.ts';
import { claimKey } from '../external-etcd/cluster-claim.ts';
import { serverKeys } from '../external-etcd/server-registry.ts';
import { errorMessage } from '../lib/errors.ts';
import { httpsUrl } from '../lib/host-port.ts';
import { writeSecretFile } from '../lib/replace-file.ts';
import { addSuccessors, readSuccessors, replacedClusterIds, signSuccessor } from '../pki/ca-successors.ts';
import { copyForeignPkiFiles } from '../pki/foreign-files.ts';
import { readOptional } from '../pki/pki.ts';
import { addToKeyFile, keyFileOf, readKeyFile } from '../secrets-encryption/key-file.ts';
import { rememberedSettingsName } from '../settings/node-settings.ts';
import { storedFilesDirectory } from '../settings/server-settings.ts';
import { positionFileName } from '../store/embedded/position-file.ts';
import { fenceKey } from '../store/fence-key.ts';
import { restoreStore } from '../store/snapshot/restore.ts';
import type { DeleteRangeRequest, PutRequest } from '../store/store.ts';
import { withoutRememberedOperation } from '../volumes/operations/rules/remembered-operations.ts';
import { formerServerRecords } from './former-servers.ts';
import { type ClusterLabel, sharedKeys } from './label.ts';
import { replaceState } from './replace-state.ts';
import { retiredKeyHints } from './retired-keys.ts';
import { putVolume, readSnapshotObjects } from './snapshot-objects.ts';
import { requireStoreClosed } from './store-holder.ts';

/**
 * Skips the revisions that clients may have seen after the snapshot: etcd recommends a billion. Each restore takes its own multiple,
 * or a second one would reuse the revisions of the first. Members with the same token agree on it.
 */
function revisionsToSkip(clusterToken: string = randomUUID()): number {
  return (1 + (createHash('sha256').update(clusterToken).digest().readUInt32BE() % 10_000)) * 1_000_000_000;
}

export interface RestoreClusterOptions {
  readonly snapshot: string;
  readonly label: ClusterLabel | undefined;
  /** This server's: name, address, role, data directory, peer port. */
  readonly config: Config;
  /** Every server that is restored from this snapshot; this one alone if there is no other. */
  readonly servers: readonly { readonly name: string; readonly address: string }[];
  readonly clusterToken?: string;
  /** Move aside the cluster state that the data directory holds, instead of refusing. */
  readonly replace?: boolean;
  /** The new store's first writes. */
  readonly changes?: readonly PutRequest[];
}

export interface RestoredCluster {
  readonly revision: number;
  /** Where the replaced state is; undefined when there was none. */
  readonly keptIn: string | undefined;
  /** Notes and next steps for the user. */
  readonly hints: readonly string[];
}

const clusterState = ['pki', 'cluster.json', 'store', markerName] as const;

/**
 * The keys to delete from a snapshot of an external etcd. Its fence would shut out every leader, as Raft's terms are
 * far below revisions.
 */
const ofEtcd: readonly DeleteRangeRequest[] = [{ key: fenceKey }, { key: claimKey }, serverKeys];

/** Returns the store keys of a node: the Node, its heartbeat and its volume drivers. Its pods go once the node is gone. */
const recordsOf = (node: string): readonly DeleteRangeRequest[] =>
  ['minions', 'leases/kube-node-lease', 'csinodes'].map((kind) => ({ key: Buffer.from(`/registry/${kind}/${node}`) }));

/** The servers of the snapshot that are none of the new cluster. */
export const serversLeftOut = ({ label, servers }: RestoreClusterOptions): readonly string[] =>
  (label?.servers ?? []).filter((name) => name !== '' && !servers.some((server) => server.name === name));

/** Differs from the snapshot's after an earlier reset or restore. A damaged file must not prevent the restore. */
function replacedClusterId({ dataDir }: Config): string | undefined {
  const file = join(dataDir, 'store/member.json');
  return existsSync(file) ? /"clusterId": "(\d+)"/.exec(readFileSync(file, 'utf8'))?.[1] : undefined;
}

/** Makes `<draft>/store`, with a new cluster id: members of the old store cannot take part in it. Returns its revision. */
export async function draftStore(draft: string, options: RestoreClusterOptions): Promise<number> {
  const { config, label, servers, snapshot, clusterToken } = options;
  const gone = serversLeftOut(options);
  // Several members must begin with the same log, whatever each one's disk held.
  const formerIds = [label?.clusterId ?? [], servers.length === 1 ? (replacedClusterId(config) ?? []) : []].flat();
  const { volumes } = await readSnapshotObjects(snapshot);
  const voided = volumes.map(withoutRememberedOperation).filter((volume, index) => volume !== volumes[index]);
  const { revision } = await restoreStore({
    snapshot,
    dataDir: join(draft, 'store'),
    nodeName: config.nodeName,
    members: servers.map(({ name, address }) => ({ name, peerUrls: [httpsUrl(address, config.storePeerPort)] })),
    ...(clusterToken === undefined ? {} : { clusterToken }),
    skipRevisions: revisionsToSkip(clusterToken),
    without: [...gone.flatMap(recordsOf), ...ofEtcd],
    with: [
      ...(formerIds.length === 0 && label === undefined ? [] : formerServerRecords(gone, formerIds)),
      ...voided.map(putVolume),
      ...(options.changes ?? []),
    ],
  });
  return revision;
}

function draftMembership(draft: string, settings: ClusterConfig, { config, servers }: RestoreClusterOptions): void {
  const { role, nodeName, nodeIp } = config;
  const apiServers = servers.map(({ address }) => httpsUrl(address, config.apiPort));
  writeMembership(draft, { role, nodeName, nodeIp, settings, apiServers });
}

/** Writes the cluster's options to the draft. Returns a hint for each one that cannot be restored here. */
function draftOptions(draft: string, label: ClusterLabel, config: Config): string[] {
  const hints: string[] = [];
  const usable = Object.entries(label.options ?? {}).filter(([name, value]) => {
    const [row, flag] = [optionRowOf(name), `--${kebab(name)}`];
    // The store has the file's text.
    if (String(value).endsWith(`/${storedFilesDirectory}/${kebab(name)}`)) return false;
    if (row === undefined) hints.push(`${flag} is not restored: this version has no such option`);
    else if (row.kind === 'path' && !existsSync(String(value)))
      hints.push(`${flag} is not restored, as ${value} is not here: copy that file, and start balsad with ${flag}`);
    else if (name === 'apiAddress' && value === config.nodeIp)
      hints.push(`${flag} is not restored: ${value} is this node's`);
    else return true;
    return false;
  });
  if (usable.length === 0) return hints;
  const restored: RestoredOptions = { format: 1, options: Object.fromEntries(usable) };
  writeStateFile(join(draft, restoredOptionsName), restored);
  const flags = usable.map(([name]) => `--${kebab(name)}`).join(', ');
  return [...hints, `${join(config.dataDir, restoredOptionsName)} sets ${flags}, unless balsad is given other values`];
}

/** Writes the snapshot's keys to the draft; where it has none, those of this server stay. Returns hints on what is missing. */
function draftKeys(draft: string, { label, config: { dataDir } }: RestoreClusterOptions): string[] {
  // Without the CA's key this is an agent's directory.
  const hasOwn = existsSync(join(dataDir, 'pki/ca.key'));
  const keys = label?.keys.length ? label.keys : hasOwn ? sharedKeys(join(dataDir, 'pki')) : [];
  for (const { path, text } of keys) writeSecretFile(join(draft, 'pki', path), text);
  const secretsKeys = addToKeyFile(draft, label?.secretsKeys ?? readKeyFile(dataDir));
  return [
    retiredKeyHints(draft, dataDir),
    keys.length === 0
      ? 'the snapshot holds no cluster keys: kubeconfigs, tokens and agents of the old cluster will not be known to the new one'
      : [],
    label === undefined && secretsKeys.keys.length === 0
      ? `if the snapshot is of a Balsa cluster that encrypts its Secrets, copy ${keyFileOf(dataDir)} from one of its servers`
      : [],
  ].flat();
}

/** Has this server's CA name the snapshot's as its successor, for the servers that the restore leaves out. Returns a hint if it cannot. */
function draftSuccessor(draft: string, { label, config }: RestoreClusterOptions): string[] {
  const [own, restored] = [join(config.dataDir, 'pki'), join(draft, 'pki')];
  const [ownKey, restoredKey] = [readOptional(own, 'ca.key'), readOptional(restored, 'ca.key')];
  if (ownKey === '' || restoredKey === '') return [];
  const earlier = readSuccessors(own);
  const ids = [replacedClusterIds(earlier), label?.clusterId ?? [], replacedClusterId(config) ?? []].flat();
  let line: string;
  try {
    line = signSuccessor(ownKey, restoredKey, [...new Set(ids)]);
  } catch (error) {
    return [`${own}/ca.key is unusable (${errorMessage(error)}), so the old servers may not exit: keep them off`];
  }
  addSuccessors(restored, `${earlier}\n${line}`);
  return [];
}

/** Returns the name of some cluster state in the data directory. Throws if there is any, unless it may be replaced. */
export function refuseExistingState(dataDir: string, mayReplace: boolean): string | undefined {
  const present = clusterState.find((name) => existsSync(join(dataDir, name)));
  if (present !== undefined && !mayReplace)
    throw new Error(
      `${join(dataDir, present)} is there already: stop balsad, move it away and restore again, or let --replace move it aside`,
    );
  return present;
}

/**
 * Makes the data directory of one server of a **new** cluster out of a snapshot: its store, the old cluster's keys and its settings.
 * Servers of the old cluster that are none of the new one are removed; agents stay and find their way back. All of it is there
 * at the end, or nothing. Volumes, images and snapshots are not touched.
 */
export async function restoreCluster(options: RestoreClusterOptions): Promise<RestoredCluster> {
  const { config, label } = options;
  const { dataDir } = config;
  const present = refuseExistingState(dataDir, options.replace === true);
  requireStoreClosed(dataDir);
  const hasNoStore = present !== undefined && !existsSync(join(dataDir, 'store'));
  if (hasNoStore && holderOf(config.runDir) !== undefined) throw new Error('balsad is running here: stop it first');
  // A snapshot by etcdctl has no settings: those of this server stay.
  const names = [
    ...clusterState,
    'removed',
    positionFileName,
    // With it, the next start would not create the keys that neither the snapshot nor this server has.
    ...(label?.keys.length || existsSync(join(dataDir, 'pki/ca.key')) ? [] : ['admin.kubeconfig']),
    rememberedSettingsName,
    ...(label === undefined ? [] : [restoredOptionsName]),
  ];
  const settings = label?.settings ?? readMembership(dataDir)?.settings;
  const { result, keptIn } = await replaceState(dataDir, names, async (draft) => {
    const revision = await draftStore(draft, options);
    copyForeignPkiFiles(dataDir, draft);
    if (settings !== undefined) draftMembership(draft, settings, options);
    const hints = [
      ...draftKeys(draft, options),
      ...draftSuccessor(draft, options),
      ...(label === undefined ? [] : draftOptions(draft, label, config)),
    ];
    return { revision, hints };
  });
  return { ...result, keptIn };
}

import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { type Config, kebab } from '../../config/options.ts';
import { optionRowOf, type RestoredOptions, restoredOptionsName } from '../../config/restored-options.ts';
import { restoreStore } from '../../store/restore.ts';
import type { DeleteRangeRequest } from '../../store/store.ts';
import { httpsUrl } from '../https-url.ts';
import { writeMembership } from '../join/membership-file.ts';
import { writeSecretFile } from '../pki/pki.ts';
import { addToKeyFile, keyFileOf, readKeyFile } from '../secrets-encryption/key-file.ts';
import { writeStateFile } from '../state-file.ts';
import { formerServerRecords } from './former-servers.ts';
import type { ClusterLabel } from './label.ts';
import { replaceState } from './replace-state.ts';
import { requireStoreClosed } from './store-holder.ts';

/** Revisions that clients of the old cluster may have seen after the snapshot; as etcd recommends for Kubernetes. */
const skipRevisions = 1_000_000_000;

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
}

export interface RestoredCluster {
  readonly revision: number;
  /** Where the replaced state is; undefined when there was none. */
  readonly keptIn: string | undefined;
  /** What the user has to do or know. */
  readonly hints: readonly string[];
}

const clusterState = ['pki', 'cluster.json', 'store'] as const;

/** What the API keeps of a node: the Node, its heartbeat and its volume drivers. Its pods go once the node is gone. */
const recordsOf = (node: string): readonly DeleteRangeRequest[] =>
  ['minions', 'leases/kube-node-lease', 'csinodes'].map((kind) => ({ key: Buffer.from(`/registry/${kind}/${node}`) }));

/** The servers of the snapshot that are none of the new cluster. */
export const serversLeftOut = ({ label, servers }: RestoreClusterOptions): readonly string[] =>
  (label?.servers ?? []).filter((name) => name !== '' && !servers.some((server) => server.name === name));

/** Makes `<draft>/store`, with a new cluster id: members of the old store cannot take part in it. Returns its revision. */
export async function draftStore(draft: string, options: RestoreClusterOptions): Promise<number> {
  const { config, label, servers, snapshot, clusterToken } = options;
  const gone = serversLeftOut(options);
  const { revision } = await restoreStore({
    snapshot,
    dataDir: join(draft, 'store'),
    nodeName: config.nodeName,
    members: servers.map(({ name, address }) => ({ name, peerUrls: [httpsUrl(address, config.storePeerPort)] })),
    ...(clusterToken === undefined ? {} : { clusterToken }),
    skipRevisions,
    without: gone.flatMap(recordsOf),
    with: label === undefined ? [] : formerServerRecords(gone, label.clusterId),
  });
  return revision;
}

/** Writes the cluster's settings to the draft. Returns a hint for each option that cannot be restored here. */
function draftSettings(draft: string, label: ClusterLabel, { config, servers }: RestoreClusterOptions): string[] {
  const { role, nodeName, nodeIp } = config;
  const apiServers = servers.map(({ address }) => httpsUrl(address, config.apiPort));
  writeMembership(draft, { role, nodeName, nodeIp, settings: label.settings, apiServers });
  const hints: string[] = [];
  const usable = Object.entries(label.options ?? {}).filter(([name, value]) => {
    const [row, flag] = [optionRowOf(name), `--${kebab(name)}`];
    if (row === undefined) hints.push(`${flag} is not restored: this version has no such option`);
    else if (row.kind === 'path' && !existsSync(String(value)))
      hints.push(`${flag} is not restored, as ${value} is not here: copy that file, and start balsad with ${flag}`);
    else if (name === 'apiAddress' && value === nodeIp) hints.push(`${flag} is not restored: ${value} is this node's`);
    else return true;
    return false;
  });
  if (usable.length === 0) return hints;
  const restored: RestoredOptions = { format: 1, options: Object.fromEntries(usable) };
  writeStateFile(join(draft, restoredOptionsName), restored);
  const flags = usable.map(([name]) => `--${kebab(name)}`).join(', ');
  return [...hints, `${join(config.dataDir, restoredOptionsName)} sets ${flags}, unless balsad is given other values`];
}

/** A snapshot by etcdctl has no keys for its Secrets: those of this server may fit. Returns a hint when it has none. */
function draftOwnSecretsKeys(draft: string, dataDir: string): string[] {
  if (addToKeyFile(draft, readKeyFile(dataDir)).keys.length > 0) return [];
  return [
    `if the snapshot is of a Balsa cluster that encrypts its Secrets, copy ${keyFileOf(dataDir)} from one of its servers`,
  ];
}

/**
 * Makes the data directory of one server of a **new** cluster out of a snapshot: its store, the old cluster's keys and its settings.
 * Servers of the old cluster that are none of the new one are removed; agents stay and find their way back. All of it is there
 * at the end, or nothing. Volumes, images and snapshots are not touched.
 */
export async function restoreCluster(options: RestoreClusterOptions): Promise<RestoredCluster> {
  const { config, label } = options;
  const { dataDir } = config;
  const present = clusterState.find((name) => existsSync(join(dataDir, name)));
  if (present !== undefined && options.replace !== true)
    throw new Error(
      `${join(dataDir, present)} is there already: stop balsad, move it away and restore again, or let --replace move it aside`,
    );
  requireStoreClosed(dataDir);
  const names = [...clusterState, restoredOptionsName, 'removed'];
  const { result, keptIn } = await replaceState(dataDir, names, async (draft) => {
    const revision = await draftStore(draft, options);
    for (const { path, text } of label?.keys ?? []) writeSecretFile(join(draft, 'pki', path), text);
    if (label === undefined) return { revision, hints: draftOwnSecretsKeys(draft, dataDir) };
    if (label.secretsKeys !== undefined) addToKeyFile(draft, label.secretsKeys);
    return { revision, hints: draftSettings(draft, label, options) };
  });
  return { ...result, keptIn };
}

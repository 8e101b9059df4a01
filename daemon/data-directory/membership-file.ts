import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Config } from '../config/options.ts';
import { errorMessage } from '../lib/errors.ts';
import { writeSecretFile } from '../lib/replace-file.ts';
import { rejoinAdvice } from './left-cluster.ts';
import { checksumOf } from './state-file.ts';

/** Settings that are the cluster's, not the node's: a node that joins takes them over. */
export type ClusterConfig = Pick<
  Config,
  'podCidr' | 'nodeCidrMaskSize' | 'serviceCidr' | 'nodePortRange' | 'clusterDomain' | 'clusterDns'
>;

/** A joined node's record of its cluster, kept in its data directory: with it, a restart needs no token. */
export interface Membership {
  readonly role: Config['role'];
  readonly nodeName: string;
  readonly nodeIp: string;
  readonly settings: ClusterConfig;
  /** Addresses of the Kubernetes API, brought up to date as servers come and go. */
  readonly apiServers: readonly string[];
  /** On a server, the API address that the servers share, unless its own configuration names one. */
  readonly apiAddress?: string;
  /** The server's `--disable` at the join; this node's own replaces it. */
  readonly disable?: readonly string[];
  /** Releases up to 0.6.0 have written it. It stays in the file, because the checksum covers it. */
  readonly joinPort?: number;
  /** On a server, its identity as a member of the store. IDs are decimal. */
  readonly store?: {
    readonly memberId: number;
    readonly clusterId: string;
    readonly members: readonly { readonly id: number; readonly name: string; readonly peerUrls: readonly string[] }[];
    /** True once the member has caught up and become a voter. */
    readonly hasVoted?: boolean;
  };
}

const fileOf = (dataDir: string): string => join(dataDir, 'cluster.json');

/** Covers only what no release changes after the join: earlier ones keep the checksum when they rewrite the file. */
function checksumOfFixed({ role, nodeName, settings, joinPort, apiAddress, disable }: Membership): string {
  const withoutSecondFamily = Object.entries(settings).map(([name, value]) => [name, String(value).split(',')[0]]);
  return checksumOf([role, nodeName, withoutSecondFamily, joinPort, apiAddress, disable]);
}

function parseMembership(text: string): Membership {
  const { checksum, ...membership } = JSON.parse(text) as Membership & { checksum?: string };
  if (checksum === undefined) return membership;
  if (checksum !== checksumOfFixed(membership))
    throw new Error('its checksum is wrong; remove that field after an edit');
  if (!membership.apiServers?.every((url) => url.startsWith('https://') && URL.canParse(url)))
    throw new Error('apiServers is no list of URLs');
  if (membership.store !== undefined && !/^\d+$/.test(membership.store.clusterId)) throw new Error('it names no store');
  return membership;
}

/** Undefined on a node that has joined none: it has, or will make, a cluster of its own. */
export function readMembership(dataDir: string): Membership | undefined {
  const file = fileOf(dataDir);
  if (!existsSync(file)) return undefined;
  try {
    return parseMembership(readFileSync(file, 'utf8'));
  } catch (error) {
    throw new Error(
      `${file} is damaged (${errorMessage(error)}): repair it, or ${rejoinAdvice}. On the only server, restore a snapshot`,
    );
  }
}

/** The configuration of a node that has joined: the cluster's settings and its role are those it joined with. */
export function withMembership(config: Config, membership: Membership | undefined): Config {
  if (membership === undefined) return config;
  const { settings, role, apiAddress, disable = [] } = membership;
  return {
    ...config,
    ...settings,
    role,
    apiAddress: config.apiAddress ?? (apiAddress as string),
    disable: config.disable ?? disable,
  };
}

/** Changes what is known of the cluster, and leaves the rest as it is on disk. */
export function changeMembership(
  dataDir: string,
  change: Partial<Pick<Membership, 'apiServers' | 'nodeIp' | 'settings' | 'store'>>,
): void {
  const known = readMembership(dataDir);
  if (known !== undefined) writeMembership(dataDir, { ...known, ...change });
}

export function writeMembership(dataDir: string, membership: Membership): void {
  // The checksum is of the data as it will be read back, because JSON drops undefined fields.
  const checksum = checksumOfFixed(JSON.parse(JSON.stringify(membership)));
  writeSecretFile(fileOf(dataDir), `${JSON.stringify({ checksum, ...membership }, undefined, 2)}\n`);
}

import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { WrittenOptions } from '../config/given-options.ts';
import type { Config } from '../config/options.ts';
import { clusterOptionsOf } from '../config/restored-options.ts';
import type { ClusterConfig } from '../data-directory/membership-file.ts';
import { version } from '../lib/version.ts';
import { leafRows } from '../pki/layout.ts';
import { readKeyFile } from '../secrets-encryption/key-file.ts';
import type { KeySet } from '../secrets-encryption/key-set.ts';
import { SnapshotFileError } from '../store/snapshot/snapshot-file.ts';

/** The cluster's data that a snapshot has besides the store's content, so that the one file is enough for a restore. */
export interface ClusterLabel {
  /** Absent in labels without `clusterId`, `options` and `schedule`. */
  readonly format?: number;
  readonly version: string;
  readonly takenAt: string;
  /** The server that took it, and all servers there were. */
  readonly server: string;
  readonly servers: readonly string[];
  /** The store's cluster ID, in decimal. */
  readonly clusterId?: string;
  /** The uid of the schedule's ConfigMap; absent when somebody asked for the snapshot. */
  readonly schedule?: string | undefined;
  readonly settings: ClusterConfig;
  /** The cluster's other options, where they differ from the defaults. */
  readonly options?: WrittenOptions;
  /** Whether `--encryption-provider-config` was given: its keys are not part of this. */
  readonly encrypted: boolean;
  /** The keys that encrypt Secrets. They are always included, because Secrets could not be restored without them. */
  readonly secretsKeys?: KeySet;
  /** The CAs and the token keys, below the PKI directory; none when they were left out. */
  readonly keys: readonly { readonly path: string; readonly text: string }[];
}

/** Who took a snapshot, and when. An encrypted snapshot says this in the clear, so that retention needs no password. */
export type SnapshotOrigin = Pick<ClusterLabel, 'format' | 'takenAt' | 'server' | 'schedule'>;

/** Every file of the PKI directory that belongs to the cluster, not to this node: certificates of nodes are made again. */
export function sharedKeys(directory: string): ClusterLabel['keys'] {
  const own = new Set(leafRows.flatMap(({ name }) => [`${name}.crt`, `${name}.key`]));
  own.add('checkpoint.key');
  if (!existsSync(directory)) return [];
  return readdirSync(directory, { recursive: true, encoding: 'utf8' })
    .filter((path) => /\.(crt|key|pub)$/.test(path) && !own.has(path))
    .sort()
    .map((path) => ({ path, text: readFileSync(join(directory, path), 'utf8') }));
}

export interface LabelOptions extends Pick<ClusterLabel, 'schedule'> {
  readonly withoutKeys: boolean;
  readonly now: Date;
}

const currentFormat = 1;

const isBelowDirectory = (path: unknown): boolean =>
  typeof path === 'string' && path.split('/').every((part) => !['', '.', '..'].includes(part));

/** Throws SnapshotFileError for a label that this version would misread, or whose keys a restore would write elsewhere on the host. */
export function parseLabel(text: string | undefined): ClusterLabel | undefined {
  if (text === undefined) return undefined;
  const label = JSON.parse(text) as ClusterLabel;
  if ((label.format ?? 0) > currentFormat)
    throw new SnapshotFileError(
      `the snapshot is of balsad ${label.version}, in format ${label.format}: use that version`,
    );
  for (const { path } of label.keys ?? [])
    if (!isBelowDirectory(path))
      throw new SnapshotFileError(
        `the snapshot's key ${JSON.stringify(path)} is not below the PKI directory: the file was altered, so use another`,
      );
  return label;
}

export function clusterLabel(
  config: Config,
  store: { readonly servers: readonly string[]; readonly clusterId: string },
  options: LabelOptions,
): ClusterLabel {
  const { podCidr, nodeCidrMaskSize, serviceCidr, nodePortRange, clusterDomain, clusterDns } = config;
  return {
    format: currentFormat,
    version,
    takenAt: options.now.toISOString(),
    server: config.nodeName,
    ...store,
    schedule: options.schedule,
    settings: { podCidr, nodeCidrMaskSize, serviceCidr, nodePortRange, clusterDomain, clusterDns },
    options: clusterOptionsOf(config),
    encrypted: config.encryptionProviderConfig !== '',
    secretsKeys: readKeyFile(config.dataDir),
    keys: options.withoutKeys ? [] : sharedKeys(join(config.dataDir, 'pki')),
  };
}

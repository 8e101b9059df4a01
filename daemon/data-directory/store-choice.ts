import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Config } from '../config/options.ts';
import { errorMessage } from '../lib/errors.ts';
import { claimDataFormat } from './data-format.ts';
import { readMembership } from './membership-file.ts';
import { writeStateFile } from './state-file.ts';

/** Says that this server's cluster is in an external etcd. */
export interface EtcdMarker {
  readonly format: 1;
  /** From `--move-to-etcd` until the first start on etcd: what the embedded store held. */
  readonly moved?: MovedStore;
}

export interface MovedStore {
  /** Recognizes the cluster in a restored snapshot. */
  readonly fingerprint: string;
  readonly revision: number;
  readonly servers: readonly { readonly name: string; readonly address: string }[];
}

export const markerName = 'external-etcd.json';
const guide = 'see guide/external-etcd.md in the manual';

export const hasMarker = (dataDir: string): boolean => existsSync(join(dataDir, markerName));

export function readMarker(dataDir: string): EtcdMarker | undefined {
  if (!hasMarker(dataDir)) return undefined;
  const file = join(dataDir, markerName);
  try {
    return JSON.parse(readFileSync(file, 'utf8')) as EtcdMarker;
  } catch (error) {
    throw new Error(`${file} is damaged (${errorMessage(error)}): replace its content with {"format":1}`);
  }
}

export function writeMarker(dataDir: string): void {
  const marker: EtcdMarker = { format: 1 };
  writeStateFile(join(dataDir, markerName), marker);
  claimDataFormat(dataDir);
}

/** Throws when the options name another kind of store than the one that has this server's cluster. */
export function requireSameStore({ dataDir, storeEndpoints }: Pick<Config, 'dataDir' | 'storeEndpoints'>): void {
  if (storeEndpoints.length === 0) {
    if (!hasMarker(dataDir)) return;
    throw new Error(
      `the cluster of ${dataDir} is stored in an external etcd: start with --store-endpoints. To move it to the embedded store, run etcdctl snapshot save and balsactl snapshot restore --replace; ${guide}`,
    );
  }
  if (!existsSync(join(dataDir, 'store/member.json')) && readMembership(dataDir)?.store === undefined) return;
  throw new Error(
    `--store-endpoints is set, but the cluster of ${dataDir} is in the embedded store (release 0.1.0 ignored the option). To keep it there, remove the option (BALSA_STORE_ENDPOINTS, storeEndpoints). To move it to etcd, stop all servers, run balsad --move-to-etcd <file> on each, and restore that file with etcdutl snapshot restore; ${guide}`,
  );
}

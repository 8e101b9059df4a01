import { readFile } from 'node:fs/promises';
import path from 'node:path';
import { replaceFileAsync } from '../lib/replace-file.ts';
import type { ClusterRanges } from './overlap.ts';

/** The network settings of a running node, which tell `balsactl doctor` what to look for in the kernel. */
export interface NetworkRecord extends ClusterRanges {
  readonly pid: number;
  readonly clusterDns: string;
  readonly nodeIp: string;
  readonly resolvConf?: string | undefined;
  /** Absent if the proxy is disabled. */
  readonly proxyMode?: 'nftables' | 'iptables' | 'ipvs';
  readonly disable?: readonly string[];
  readonly ipamDir: string;
  /** What the host's firewall must pass. */
  readonly tcpPorts: readonly number[];
}

const fileIn = (runDir: string): string => path.join(runDir, 'network.json');

export async function writeNetworkRecord(runDir: string, record: NetworkRecord): Promise<void> {
  await replaceFileAsync(fileIn(runDir), `${JSON.stringify(record)}\n`, 0o644, { directoryMode: 0o755, sync: 'none' });
}

/** Undefined: no node has run since the boot, or the file is not this user's to read. */
export async function readNetworkRecord(runDir: string): Promise<NetworkRecord | undefined> {
  try {
    return JSON.parse(await readFile(fileIn(runDir), 'utf8')) as NetworkRecord;
  } catch (error) {
    if (['ENOENT', 'EACCES'].includes((error as NodeJS.ErrnoException).code ?? '')) return undefined;
    throw error;
  }
}

import { existsSync } from 'node:fs';
import { isIP } from 'node:net';
import { join } from 'node:path';
import { pods } from '../../apimachinery/types/resources.ts';
import type { ApiClient } from '../../client/api-client.ts';
import { canonicalIp } from '../../lib/ip.ts';
import { dialTcp } from '../../transport/dial.ts';
import type { FarEnd } from '../../transport/tunnel/tunnel.ts';

export interface FarEndOptions {
  readonly nodeName: string;
  readonly nodeIps: readonly string[];
  /** Has a file for each pod address of the built-in network. Undefined with another network, where the API is asked. */
  readonly leasesDir: string | undefined;
  readonly client: ApiClient;
}

async function isOwn(ip: string, { nodeName, nodeIps, leasesDir, client }: FarEndOptions): Promise<boolean> {
  if (nodeIps.map(canonicalIp).includes(ip)) return true;
  if (leasesDir !== undefined) return existsSync(join(leasesDir, ip));
  const fieldSelector = `spec.nodeName=${nodeName},status.phase!=Succeeded,status.phase!=Failed`;
  const { items } = await client.list(pods, { fieldSelector });
  return items.some(({ status }) => status?.podIPs?.some((each) => each.ip === ip));
}

/** Connects only to this node and its pods, so that a tunnel is no way into the rest of the node's network. */
export function ownAddressesOnly(options: FarEndOptions): FarEnd {
  return async ({ host, port }, signal) => {
    if (isIP(host) === 0 || !(await isOwn(canonicalIp(host), options)))
      throw new Error(`${host} is not an address of the node ${options.nodeName} or of one of its pods`);
    return dialTcp({ host, port }, signal);
  };
}

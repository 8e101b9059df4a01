import { readFile } from 'node:fs/promises';
import { isIP } from 'node:net';
import type { DNSConfig } from '../../../proto/generated/cri/runtime/v1/api.ts';
import { decodeText } from '../../apimachinery/text-file.ts';
import type { Pod } from '../../apimachinery/types/core-v1.ts';
import { ifMissing } from '../../lib/errors.ts';

const maxNameservers = 3;
const maxSearches = 32;
const maxSearchCharacters = 2048;

export interface ClusterDns {
  readonly servers: readonly string[];
  readonly domain: string;
  /** Stands in for the node's /etc/resolv.conf. */
  readonly resolvConf?: string | undefined;
}

/** The settings in a resolv.conf(5). */
export function parseResolvConf(text: string): DNSConfig {
  const config: DNSConfig = { servers: [], searches: [], options: [] };
  for (const line of text.split('\n')) {
    const [keyword, ...values] = line.trim().split(/\s+/);
    if (keyword === 'nameserver' && values[0] !== undefined) config.servers.push(values[0]);
    // The last of these lines wins.
    else if (keyword === 'search' || keyword === 'domain')
      config.searches = values.map((name) => name.replace(/\.$/, '')).filter((name) => name !== '');
    else if (keyword === 'options') config.options.push(...values);
  }
  return config;
}

const isLoopback = (server: string): boolean => server.startsWith('127.') || server === '::1';

const resolvedUpstream = '/run/systemd/resolve/resolv.conf';

/**
 * The node's own resolv.conf, for pods that use it. Where that names only a resolver on the loopback interface
 * (systemd-resolved), which pods cannot reach, the resolvers behind it. A host may have no such file; one that cannot be read rejects.
 */
export async function hostDns(file = '/etc/resolv.conf', upstreamFile = resolvedUpstream): Promise<DNSConfig> {
  const read = (path: string): Promise<string> =>
    readFile(path, 'utf8')
      .catch(ifMissing(''))
      .catch((cause: Error) => {
        throw new Error(`cannot read the node's ${path}: ${cause.message}`, { cause });
      });
  const own = parseResolvConf(await read(file));
  if (!own.servers.every(isLoopback)) return own;
  const upstream = parseResolvConf(await read(upstreamFile));
  return upstream.servers.length > 0 ? upstream : own;
}

/** Returns the DNS settings that pods inherit from the node. A file that `--resolv-conf` names is taken as it is, and must exist. */
export async function inheritedDns({ resolvConf }: Pick<ClusterDns, 'resolvConf'>): Promise<DNSConfig> {
  if (resolvConf === undefined) return hostDns();
  const bytes = await readFile(resolvConf).catch((cause: Error) => {
    throw new Error(`--resolv-conf: ${cause.message}`, { cause });
  });
  return parseResolvConf(decodeText(bytes, resolvConf));
}

/** Receives a warning about entries that exceed the limits of resolv.conf. */
type Warn = (message: string) => void;

const unique = (items: readonly string[]): string[] => [...new Set(items)];

function withinLimits(config: DNSConfig, warn: Warn): DNSConfig {
  const searches: string[] = [];
  for (const search of config.searches.slice(0, maxSearches)) {
    if ([...searches, search].join(' ').length > maxSearchCharacters) break;
    searches.push(search);
  }
  const omitted = [...config.servers.slice(maxNameservers), ...config.searches.slice(searches.length)];
  if (omitted.length > 0) warn(`Nameserver or search limits were exceeded; omitted: ${omitted.join(' ')}`);
  return { ...config, servers: config.servers.slice(0, maxNameservers), searches };
}

/**
 * A pod reaches resolvers on the node's loopback interface, such as Docker's, only through the cluster DNS, which forwards
 * to them. The same goes for an address with a zone, such as `fe80::1%eth0`, which names an interface of the node.
 */
function inheritedServers(servers: string[], cluster: ClusterDns, hostNetwork: boolean): string[] {
  if (servers.length === 0) return ['127.0.0.1'];
  if (hostNetwork) return servers;

  const usable = servers.filter((server) => isIP(server) !== 0 && !server.includes('%'));
  const isOutOfReach = usable.length === 0 || (cluster.resolvConf === undefined && usable.every(isLoopback));
  if (isOutOfReach && cluster.servers.length > 0) return [...cluster.servers];
  return usable.length > 0 ? usable : ['127.0.0.1'];
}

/** Builds a pod's resolv.conf from its `dnsPolicy` and `dnsConfig`. `host` is the node's own. */
export function podDns(pod: Pod, cluster: ClusterDns, host: DNSConfig, warn: Warn = () => {}): DNSConfig {
  const { dnsPolicy = 'ClusterFirst', dnsConfig, hostNetwork = false } = pod.spec ?? {};
  const usesCluster =
    cluster.servers.length > 0 &&
    (dnsPolicy === 'ClusterFirstWithHostNet' || (dnsPolicy === 'ClusterFirst' && !hostNetwork));
  let base: DNSConfig;
  if (dnsPolicy === 'None') base = { servers: [], searches: [], options: [] };
  else if (usesCluster) {
    const { domain } = cluster;
    const searches = [`${pod.metadata?.namespace}.svc.${domain}`, `svc.${domain}`, domain];
    base = {
      servers: [...cluster.servers],
      searches: unique([...searches, ...host.searches]),
      options: ['ndots:5'],
    };
  } else base = { ...host, servers: inheritedServers(host.servers, cluster, hostNetwork) };
  const options = new Map(base.options.map((option) => [option.split(':')[0], option]));
  for (const { name, value } of dnsConfig?.options ?? [])
    options.set(name ?? '', value === undefined || value === '' ? (name ?? '') : `${name}:${value}`);
  return withinLimits(
    {
      servers: unique([...base.servers, ...(dnsConfig?.nameservers ?? [])]),
      searches: unique([...base.searches, ...(dnsConfig?.searches ?? [])]),
      options: [...options.values()],
    },
    warn,
  );
}

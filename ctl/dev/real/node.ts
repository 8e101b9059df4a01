import { existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { hostDns } from '../../../daemon/kubelet/container/dns.ts';
import { caStoreFlags } from '../../../daemon/lib/ca-store-flags.ts';
import { pollUntil } from '../../../daemon/lib/retry.ts';
import { nodeOptions } from '../../../scripts/node-options.mjs';
import type { ClusterState } from '../state.ts';
import { createCgroups } from './cgroups.ts';
import type { Network } from './network.ts';
import { nodeScript } from './node-script.ts';
import { environment, inCgroups, startDetached } from './programs.ts';

const readyTimeoutMs = 300_000;
/** The data directory's path inside the node's mount namespace. */
const dataDir = '/var/lib/balsa-dev';

const balsad = (): string =>
  fileURLToPath(new URL(import.meta.url.endsWith('.ts') ? '../../../dist/balsad.js' : './balsad.js', import.meta.url));

export const nodeName = (number: number): string => `node-${number}`;
export const nodeAddress = ({ prefix }: Network, number: number): string => `${prefix}.${number + 1}`;
export const adminKubeconfigOf = (state: ClusterState): string =>
  join(state.directory, nodeName(1), dataDir, 'admin.kubeconfig');

export function volumeNames(state: ClusterState): string[] {
  if (!state.exists) return [];
  return readdirSync(state.directory)
    .map((name) => join(state.directory, name, dataDir, 'local-path'))
    .flatMap((parent) => (existsSync(parent) ? readdirSync(parent) : []))
    .filter((name) => name.startsWith('pvc-'));
}

/** The top folders below /var/lib and /run that hold programs which the node needs. */
function keptFolders(): string[] {
  const paths = [process.execPath, balsad(), ...(environment()['PATH'] ?? '').split(':')];
  const tops = paths.flatMap((path) => /^\/(var\/lib|run)\/[^/]+/.exec(path)?.[0] ?? []);
  return [...new Set(tops)].filter((top) => existsSync(top));
}

async function resolvConf(): Promise<string> {
  const { servers, searches } = await hostDns();
  const lines = [
    ...servers.map((server) => `nameserver ${server}`),
    ...(searches.length > 0 ? [`search ${searches.join(' ')}`] : []),
  ];
  return `${lines.join('\n')}\n`;
}

/** Starts balsad in namespaces and cgroups of its own, and resolves when the node is Ready. `variables` are balsad's options. */
export async function startNode(
  state: ClusterState,
  network: Network,
  number: number,
  variables: NodeJS.ProcessEnv,
  signal: AbortSignal,
): Promise<void> {
  const [name, address] = [nodeName(number), nodeAddress(network, number)];
  const directory = join(state.directory, name);
  mkdirSync(directory);
  writeFileSync(join(directory, 'resolv.conf'), await resolvConf());
  signal.throwIfAborted();
  const flags = [
    `--data-dir=${dataDir}`,
    '--pod-logs-dir=/var/log/pods',
    `--node-name=${name}`,
    `--node-ip=${address}`,
  ];
  const apart = ['unshare', '--net', '--uts', '--ipc', '--cgroup', '--mount', '--propagation=slave'];
  const daemon = [process.execPath, ...caStoreFlags(), ...nodeOptions, balsad(), ...flags];
  const node = [...apart, 'sh', '-euc', nodeScript, name, ...daemon];
  const log = join(directory, 'log');
  const child = startDetached(['unshare', '--pid', '--fork', ...inCgroups(createCgroups(state.id, name), node)], log, {
    ...variables,
    NODE_NAME: name,
    NODE_ADDRESS: address,
    NODE_GATEWAY: `${network.prefix}.1`,
    NODE_SWITCH: network.namespace,
    NODE_DIRECTORY: directory,
    NODE_KEPT: keptFolders().join('\n'),
  });
  const deadline = performance.now() + readyTimeoutMs;
  const isReady = (): boolean => {
    const hasEnded = child.exitCode !== null || child.signalCode !== null;
    const text = readFileSync(log, 'utf8');
    if (hasEnded || performance.now() > deadline)
      throw new Error(
        `${name} ${hasEnded ? 'has ended' : 'is not Ready'}; its last lines:\n${text.trim().split('\n').slice(-8).join('\n')}`,
      );
    return ['is Ready', 'has started'].some((state) => text.includes(`node ${name} ${state}`));
  };
  await pollUntil(isReady, { intervalMs: 100, signal });
}

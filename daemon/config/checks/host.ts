// Checks of options against this host: its files, addresses and capacity.

import { accessSync, constants, statSync } from 'node:fs';
import { cpus, networkInterfaces, totalmem } from 'node:os';
import { dirname } from 'node:path';
import { readTextFile } from '../../apimachinery/text-file.ts';
import { errorMessage } from '../../lib/errors.ts';
import { isWildcard } from '../../lib/host-port.ts';
import { canonicalIp, cidrsContain, isIpv6 } from '../../lib/ip.ts';
import { isInstalled } from '../../lib/program-path.ts';
import { statIfPresent } from '../../lib/stat-if-present.ts';
import { isLocalAddress } from '../host-facts.ts';
import { amountOf, kubeletSettings } from '../kubelet-settings.ts';
import { nodePortWords } from '../node-port-ranges.ts';
import type { Config } from '../options.ts';
import { socketOf } from '../runtime-options.ts';
import { firstBad, type OptionCheck } from './check.ts';

/** Returns what is wrong with a path. May throw an error of the file system. */
type PathRule = (path: string, storedText: string | undefined) => string | false;

const exists: PathRule = (path) =>
  statIfPresent(path) === undefined && 'does not exist: create it, or correct the path';
const directory: PathRule = (path) =>
  exists(path, undefined) || (!statSync(path).isDirectory() && 'is not a directory: correct the path');
/** balsad creates it if it is missing. */
const ownDirectory: PathRule = (path) => statIfPresent(path) !== undefined && directory(path, undefined);

const logFile: PathRule = (path) => {
  if (statIfPresent(path)?.isDirectory()) return 'is a directory: name a file in it';
  if (statIfPresent(dirname(path)) !== undefined)
    accessSync(statIfPresent(path) ? path : dirname(path), constants.W_OK);
  return false;
};

const fileWith =
  (content: RegExp, lack: string): PathRule =>
  (path, stored) =>
    (stored === undefined && exists(path, undefined)) || (!content.test(stored ?? readTextFile(path)) && lack);

const file = fileWith(/^/, '');
const caFile = fileWith(/-----BEGIN CERTIFICATE-----/, "holds no PEM certificate: give the CA's certificate");

/** Other files are parsed at the start, which their errors end. */
const paths: readonly [keyof Config, OptionCheck['role'], PathRule][] = [
  ['manifestsDir', 'server', directory],
  ['pluginDir', 'server', directory],
  ['oidcCaFile', 'server', caFile],
  ['auditLogPath', 'server', logFile],
  ['etcdS3CredentialsFile', 'server', file],
  ['etcdS3EndpointCa', 'server', caFile],
  ['podManifestPath', 'agent', exists],
  ['imagesDir', 'agent', directory],
  ['podLogsDir', 'agent', ownDirectory],
  ['registryAuthFile', 'agent', fileWith(/^\s*\{/, "is not JSON: give a file like Docker's config.json")],
  ['privateRegistry', 'agent', file],
  ['imageCredentialProviderConfig', 'agent', exists],
  ['imageCredentialProviderBinDir', 'agent', directory],
  ['ingressAccessLog', 'agent', logFile],
  [
    'resolvConf',
    'agent',
    fileWith(/^\s*nameserver\s/m, 'has no nameserver line, so pods resolve no outside name: add one'),
  ],
  ['cniBinDir', 'agent', directory],
  ['externalCniConfDir', 'agent', ownDirectory],
  ['externalCniBinDir', 'agent', ownDirectory],
];

const fileErrors: Readonly<Record<string, string>> = {
  EISDIR: 'is a directory: name a file',
  ENOTDIR: 'is below a file: correct the path',
  EACCES: "is not accessible to balsad's user: change its owner or mode",
  EROFS: 'is on a read-only file system: choose another path',
};

function pathProblem(path: string, rule: PathRule, storedText?: string): string | false {
  try {
    const problem = rule(path, storedText);
    return problem && `${path} ${problem}`;
  } catch (error) {
    const known = fileErrors[(error as NodeJS.ErrnoException).code ?? ''];
    return known === undefined ? errorMessage(error) : `${path} ${known}`;
  }
}

const ownAddresses = (): string[] =>
  Object.values(networkInterfaces()).flatMap((link) => link?.map(({ address }) => address) ?? []);

function hasAddress(address: string): boolean {
  if (isWildcard(address) || address.startsWith('127.')) return true;
  if (!isIpv6(address)) return isLocalAddress(address);
  return ownAddresses().some((each) => canonicalIp(each) === canonicalIp(address));
}

/** The kubelet checks again with its own figures, which a cgroup may lower. */
function overReserved(config: Config): string | false {
  const { reserved, eviction } = kubeletSettings(config);
  const hard = eviction.thresholds.find((one) => one.signal === 'memory.available' && one.gracePeriodMs === undefined);
  const mebibytes = (bytes: number): string => `${Math.round(bytes / 2 ** 20)}Mi`;
  const [memory, milliCpus] = [totalmem(), cpus().length * 1000];
  const keptMemory = reserved.memoryBytes + (hard === undefined ? 0 : amountOf(hard.amount, memory));
  const noneLeft = (resource: string, capacity: string, kept: string): string =>
    `no ${resource} is left for pods: the node has ${capacity}, and ${kept} is reserved; reserve less`;
  if (keptMemory >= memory) return noneLeft('memory', mebibytes(memory), mebibytes(keptMemory));
  return milliCpus > 0 && reserved.milliCpus >= milliCpus && noneLeft('cpu', `${milliCpus}m`, `${reserved.milliCpus}m`);
}

export const hostChecks: readonly OptionCheck[] = [
  ...paths.map(
    ([name, role, rule]): OptionCheck => ({
      options: [name],
      role,
      severity: 'warn',
      problem(config, texts) {
        // k3s's configuration may hold the content itself.
        const isFile = Boolean(config[name]) && !Object.hasOwn(config.k3s?.secrets ?? {}, name);
        const isChosen = config.sources?.[name] !== undefined || texts[name] !== undefined;
        return isFile && isChosen && pathProblem(String(config[name]), rule, texts[name]);
      },
    }),
  ),
  ...(['dataDir', 'runDir'] as const).map(
    (name): OptionCheck => ({
      options: [name],
      severity: 'refuse',
      problem: (config) => pathProblem(config[name], ownDirectory),
    }),
  ),
  {
    options: ['containerRuntimeEndpoint'],
    role: 'agent',
    severity: 'warn',
    problem({ containerRuntimeEndpoint }) {
      const socket: PathRule = (path) =>
        !statIfPresent(path)?.isSocket() && 'is not a socket: start the runtime, or correct the path';
      const path = socketOf(containerRuntimeEndpoint);
      return path.startsWith('/') && pathProblem(path, socket);
    },
  },
  ...(['nodeIp', 'nodeIpv6'] as const).map(
    (name): OptionCheck => ({
      options: [name],
      severity: 'warn',
      problem: ({ [name]: address, sources }) =>
        address !== undefined &&
        sources?.[name] !== undefined &&
        !hasAddress(address) &&
        `this host does not have ${address}: give one of its addresses (ip address), or leave the option out; an address of a NAT goes in --node-external-ip`,
    }),
  ),
  ...(['ingressBindAddress', 'loadBalancerExtraIp'] as const).map(
    (name): OptionCheck => ({
      options: [name],
      role: 'agent',
      severity: 'warn',
      problem: (config) =>
        firstBad(
          config[name],
          hasAddress,
          'is not an address of this host, so no request arrives there: see ip address',
        ),
    }),
  ),
  {
    options: ['backupConfig'],
    role: 'agent',
    severity: 'warn',
    problem: ({ backupConfig }) =>
      backupConfig !== '' &&
      !isInstalled('rsync') &&
      'rsync is not installed, so a running database cannot be backed up consistently: install the package rsync on every node',
  },
  {
    options: ['swapBehavior'],
    role: 'agent',
    severity: 'warn',
    problem: ({ swapBehavior }) =>
      swapBehavior === 'LimitedSwap' &&
      statIfPresent('/sys/fs/cgroup/cgroup.controllers') === undefined &&
      'no container gets swap on cgroup v1: boot with systemd.unified_cgroup_hierarchy=1',
  },
  {
    options: ['nodeportAddresses'],
    role: 'agent',
    severity: 'warn',
    problem: ({ nodeportAddresses: ranges }) =>
      ranges.length > 0 &&
      !ranges.some((range) => nodePortWords.includes(range)) &&
      !ownAddresses().some((address) => cidrsContain(ranges, address)) &&
      'this host has no address in these ranges, so no node port can be reached: correct them, or give primary',
  },
  {
    options: ['systemReserved', 'kubeReserved', 'evictionHard'],
    role: 'agent',
    severity: 'refuse',
    problem: overReserved,
  },
];

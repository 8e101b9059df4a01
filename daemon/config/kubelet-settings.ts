import { formatDuration, parseDuration } from '../apimachinery/duration.ts';
import { milliOf, tryParseQuantity, unitsOf } from '../apimachinery/quantity.ts';
import { cisPodMaxPids } from './cis-profile.ts';
import { type Config, kebab, type OptionRow, optionRows } from './options.ts';
import { ConfigError, parseOption } from './parse.ts';
import { dockerEndpointProblem, usesOwnContainerd } from './runtime-options.ts';

export const evictionSignals = [
  'memory.available',
  'nodefs.available',
  'nodefs.inodesFree',
  'imagefs.available',
  'imagefs.inodesFree',
  'pid.available',
] as const;

export type EvictionSignal = (typeof evictionSignals)[number];

/** An absolute amount, or a percentage of the capacity. */
export type Amount = { readonly units: number } | { readonly percent: number };

export const amountOf = (amount: Amount, capacity: number): number =>
  'units' in amount ? amount.units : (capacity * amount.percent) / 100;

export interface EvictionThreshold {
  readonly signal: EvictionSignal;
  readonly amount: Amount;
  readonly minimumReclaim: Amount;
  /** Undefined for a hard threshold. */
  readonly gracePeriodMs: number | undefined;
  /** True if no allowance for a backup's start lowers it. */
  readonly isExact?: true;
}

export interface EvictionPolicy {
  /** The hard ones first. */
  readonly thresholds: readonly EvictionThreshold[];
  readonly maxPodGraceSeconds: number;
  readonly pressureTransitionMs: number;
}

/** The resources that are reserved for the host, and not given to pods. */
export interface Reserved {
  readonly milliCpus: number;
  readonly memoryBytes: number;
  readonly storageBytes: number;
  readonly pids: number;
}

export interface ImageGcPolicy {
  /** Percent of the image file system in use at which collection begins (100: never), and at which it ends. */
  readonly highThreshold: number;
  readonly lowThreshold: number;
  /** An image younger than this on the node is left alone. */
  readonly minimumAgeMs: number;
}

export interface LogLimits {
  /** Length at which a log is rotated. */
  readonly bytes: number;
  /** How many files there may be of a log, the current one included. */
  readonly files: number;
}

export interface ShutdownPolicy {
  /** 0: a shutdown is not delayed. */
  readonly gracePeriodMs: number;
  /** The last part of the grace period. */
  readonly criticalPodsMs: number;
}

/** Where the node's own registry credentials come from. An empty path is none. */
export interface CredentialPaths {
  readonly authFile: string;
  readonly providerConfig: string;
  readonly providerBinDir: string;
}

/** The options that tune the kubelet, parsed and checked. */
export interface KubeletSettings {
  readonly reserved: Reserved;
  /** 0: no limit. */
  readonly podPidsLimit: number;
  readonly cgroupDriver: Config['cgroupDriver'];
  readonly swapBehavior: Config['swapBehavior'];
  readonly defaultPodSysctls: Readonly<Record<string, string>>;
  readonly eviction: EvictionPolicy;
  readonly imageGc: ImageGcPolicy;
  readonly logs: LogLimits;
  readonly statusIntervalMs: number;
  readonly shutdown: ShutdownPolicy;
  readonly credentials: CredentialPaths;
  readonly privateRegistry: { readonly file: string; readonly isOwnContainerd: boolean };
  /** These settings as fields of KubeletConfiguration, for `/configz`. */
  readonly configz: object;
}

type MapOption = Extract<(typeof optionRows)[number], { kind: 'map' }>['name'];

/** The kernel's PID_MAX_LIMIT: `pids.max` takes no more. */
const maxPids = 4_194_304;

function refuse(option: keyof Config, problem: string): never {
  throw new ConfigError(`--${kebab(option)}: ${problem}`);
}

function entriesOf<Key extends string>(config: Config, option: MapOption, keys: readonly Key[]): Map<Key, string> {
  const entries = Object.entries(config[option]);
  for (const [key] of entries)
    if (!keys.includes(key as Key)) refuse(option, `${JSON.stringify(key)} is not one of ${keys.join(', ')}`);
  return new Map(entries as [Key, string][]);
}

const isQuantity = (text: string): boolean => (tryParseQuantity(text)?.nanos ?? -1n) >= 0n;

function reserved(config: Config): Reserved {
  const lists = (['systemReserved', 'kubeReserved'] as const).map((option) => {
    const entries = entriesOf(config, option, ['cpu', 'memory', 'ephemeral-storage', 'pid']);
    for (const [name, text] of entries)
      if (!isQuantity(text)) refuse(option, `${name}: ${JSON.stringify(text)} is not a quantity such as 500m or 1Gi`);
    return entries as Map<string, string>;
  });
  const sum = (name: string, measure: typeof unitsOf): number =>
    lists.reduce((total, list) => total + measure(list.get(name)), 0);
  return {
    milliCpus: sum('cpu', milliOf),
    memoryBytes: sum('memory', unitsOf),
    storageBytes: sum('ephemeral-storage', unitsOf),
    pids: sum('pid', unitsOf),
  };
}

function amounts(config: Config, option: MapOption): Map<EvictionSignal, Amount> {
  const parse = (signal: string, text: string): Amount => {
    const percent = /^\d+(\.\d+)?%$/.test(text) ? Number.parseFloat(text) : Number.NaN;
    // As upstream, 100% turns a threshold off instead of evicting every pod.
    if (percent <= 100) return { percent: percent === 100 ? 0 : percent };
    if (isQuantity(text)) return { units: unitsOf(text) };
    return refuse(option, `${signal}: ${JSON.stringify(text)} is neither a quantity such as 500Mi nor from 0% to 100%`);
  };
  return new Map([...entriesOf(config, option, evictionSignals)].map(([key, text]) => [key, parse(key, text)]));
}

function thresholds(config: Config): EvictionThreshold[] {
  const [hard, soft] = [amounts(config, 'evictionHard'), amounts(config, 'evictionSoft')];
  const reclaims = amounts(config, 'evictionMinimumReclaim');
  const periods = entriesOf(config, 'evictionSoftGracePeriod', evictionSignals);
  for (const signal of periods.keys())
    if (!soft.has(signal)) refuse('evictionSoftGracePeriod', `${signal} has no threshold: add one to --eviction-soft`);
  for (const signal of reclaims.keys())
    if (!soft.has(signal) && !hard.has(signal))
      refuse('evictionMinimumReclaim', `${signal} has no threshold: add one to --eviction-hard or --eviction-soft`);
  const gracePeriodOf = (signal: EvictionSignal): number => {
    const text = periods.get(signal);
    if (text === undefined)
      refuse('evictionSoft', `${signal} has no grace period: add --eviction-soft-grace-period ${signal}=1m`);
    const ms = parseDuration(text) ?? -1;
    if (ms < 0) refuse('evictionSoftGracePeriod', `${signal}: ${JSON.stringify(text)} is not a duration such as 1m30s`);
    return ms;
  };
  return [hard, soft].flatMap((list) =>
    [...list].map(([signal, amount]) => ({
      signal,
      amount,
      minimumReclaim: reclaims.get(signal) ?? { units: 0 },
      gracePeriodMs: list === soft ? gracePeriodOf(signal) : undefined,
    })),
  );
}

function imageGc({ imageGcHighThreshold: high, imageGcLowThreshold: low, ...config }: Config): ImageGcPolicy {
  if (high > 100) refuse('imageGcHighThreshold', `${high} is not a percentage from 0 to 100`);
  if (low >= high)
    refuse('imageGcLowThreshold', `${low} must be less than --image-gc-high-threshold, which is ${high}`);
  return { highThreshold: high, lowThreshold: low, minimumAgeMs: config.minimumImageTtlDuration };
}

function logs({ containerLogMaxSize: size, containerLogMaxFiles: files }: Config): LogLimits {
  // Less is a slip, such as 10m for 10Mi.
  if (!isQuantity(size) || unitsOf(size) < 1024)
    refuse('containerLogMaxSize', `${JSON.stringify(size)} is not a size of at least 1Ki, such as 10Mi`);
  if (files < 2) refuse('containerLogMaxFiles', `${files} must be at least 2: the current file and a rotated one`);
  return { bytes: unitsOf(size), files };
}

function shutdown({ shutdownGracePeriod: total, shutdownGracePeriodCriticalPods: critical }: Config): ShutdownPolicy {
  if (total > 0 && total < 1000) refuse('shutdownGracePeriod', 'must be 0s, or at least 1s');
  if (critical > total)
    refuse(
      'shutdownGracePeriodCriticalPods',
      `${formatDuration(critical)} is part of --shutdown-grace-period, which is only ${formatDuration(total)}: raise that`,
    );
  return { gracePeriodMs: total, criticalPodsMs: critical };
}

function credentials(config: Config): CredentialPaths {
  const { imageCredentialProviderConfig: providerConfig, imageCredentialProviderBinDir: providerBinDir } = config;
  if ((providerConfig === '') !== (providerBinDir === ''))
    throw new ConfigError(
      '--image-credential-provider-config and --image-credential-provider-bin-dir: give both, or neither',
    );
  return { authFile: config.registryAuthFile, providerConfig, providerBinDir };
}

export const namespacedSysctl = /^(kernel[./](shm|msg|sem|domainname)|(fs[./]mqueue|net|user)[./])/;

function defaultPodSysctls({ defaultPodSysctls: sysctls }: Config): Readonly<Record<string, string>> {
  const wrong = Object.keys(sysctls).find(
    (name) => !/^[\w-]+([./][\w-]+)+$/.test(name) || !namespacedSysctl.test(name),
  );
  if (wrong === undefined) return sysctls;
  return refuse(
    'defaultPodSysctls',
    `${JSON.stringify(wrong)} is not a sysctl that a pod can have for itself: set it on the host`,
  );
}

const podPidsLimit = ({ podMaxPids, profile }: Config): number => podMaxPids || (profile === 'cis' ? cisPodMaxPids : 0);

const configz = (config: Config): object => ({
  systemReserved: config.systemReserved,
  kubeReserved: config.kubeReserved,
  podPidsLimit: podPidsLimit(config) || -1,
  memorySwap: { swapBehavior: config.swapBehavior },
  defaultPodSysctls: config.defaultPodSysctls,
  evictionHard: config.evictionHard,
  evictionSoft: config.evictionSoft,
  evictionSoftGracePeriod: config.evictionSoftGracePeriod,
  evictionMaxPodGracePeriod: config.evictionMaxPodGracePeriod,
  evictionMinimumReclaim: config.evictionMinimumReclaim,
  evictionPressureTransitionPeriod: formatDuration(config.evictionPressureTransitionPeriod),
  imageGCHighThresholdPercent: config.imageGcHighThreshold,
  imageGCLowThresholdPercent: config.imageGcLowThreshold,
  imageMinimumGCAge: formatDuration(config.minimumImageTtlDuration),
  nodeStatusUpdateFrequency: formatDuration(config.nodeStatusUpdateFrequency),
  containerLogMaxSize: config.containerLogMaxSize,
  containerLogMaxFiles: config.containerLogMaxFiles,
  shutdownGracePeriod: formatDuration(config.shutdownGracePeriod),
  shutdownGracePeriodCriticalPods: formatDuration(config.shutdownGracePeriodCriticalPods),
});

/** Throws ConfigError, which names the option and the rule that is broken. */
export function kubeletSettings(config: Config): KubeletSettings {
  if (config.podMaxPids > maxPids) refuse('podMaxPids', `the kernel allows at most ${maxPids}; 0 is no limit`);
  const endpointProblem = dockerEndpointProblem(config);
  if (endpointProblem !== undefined) refuse('containerRuntimeEndpoint', endpointProblem);
  if (config.cgroupDriver !== 'auto' && usesOwnContainerd(config))
    refuse(
      'cgroupDriver',
      'is only for --container-runtime-endpoint; leave it out, as balsad sets up its own containerd',
    );
  return {
    reserved: reserved(config),
    podPidsLimit: podPidsLimit(config),
    cgroupDriver: config.cgroupDriver,
    swapBehavior: config.swapBehavior,
    defaultPodSysctls: defaultPodSysctls(config),
    eviction: {
      thresholds: thresholds(config).map((one) => (config.evictionBackupAllowance ? one : { ...one, isExact: true })),
      maxPodGraceSeconds: config.evictionMaxPodGracePeriod,
      pressureTransitionMs: config.evictionPressureTransitionPeriod,
    },
    imageGc: imageGc(config),
    logs: logs(config),
    statusIntervalMs: Math.min(Math.max(config.nodeStatusUpdateFrequency, 1000), 3_600_000),
    shutdown: shutdown(config),
    credentials: credentials(config),
    privateRegistry: { file: config.privateRegistry, isOwnContainerd: usesOwnContainerd(config) },
    configz: configz(config),
  };
}

/** The settings of a node that was given no option. */
export function defaultKubeletSettings(): KubeletSettings {
  const rows = (optionRows as readonly OptionRow[]).filter(({ fallback }) => fallback !== undefined);
  const values = rows.map((row) => [row.name, parseOption(row, 'default', row.fallback)]);
  return kubeletSettings(Object.fromEntries(values) as Config);
}

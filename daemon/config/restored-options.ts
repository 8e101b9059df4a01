import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { errorMessage } from '../lib/errors.ts';
import { type Config, type OptionRow, optionRows } from './options.ts';
import { ConfigError, parseOption } from './parse.ts';

/** Options by name, with values as a configuration file has them. */
export type WrittenOptions = Readonly<Record<string, unknown>>;

/** What a restore leaves in the data directory. Its options are defaults: flags, environment and `--config` win. */
export interface RestoredOptions {
  readonly format: 1;
  readonly options: WrittenOptions;
}

export const restoredOptionsName = 'restored-options.json';

/** Options that describe the cluster rather than one machine. The address ranges and DNS settings are in `cluster.json`. */
export const clusterOptionNames: readonly (keyof Config)[] = [
  'disable',
  'apiAddress',
  'tlsSan',
  'tlsMinVersion',
  'certificateLifetime',
  'loadBalancerPool',
  'ingressHttpPort',
  'ingressHttpsPort',
  'ingressTrustedProxies',
  'ingressProxyProtocol',
  'ingressNginxClass',
  'ingressExclusiveHosts',
  'encryptionProviderConfig',
  'auditPolicyFile',
  'auditLogMaxsize',
  'auditLogMaxbackup',
  'auditLogMaxage',
  'anonymousAuth',
  'tokenAuthFile',
  'oidcIssuerUrl',
  'oidcClientId',
  'oidcCaFile',
  'oidcUsernameClaim',
  'oidcUsernamePrefix',
  'oidcGroupsClaim',
  'oidcGroupsPrefix',
  'oidcRequiredClaim',
  'oidcSigningAlgs',
  'authenticationTokenWebhookConfigFile',
  'authorizationMode',
  'authorizationWebhookConfigFile',
  'authenticationConfig',
  'authorizationConfig',
  'enableAdmissionPlugins',
  'disableAdmissionPlugins',
  'admissionControlConfigFile',
  'maxRequestsInflight',
  'maxMutatingRequestsInflight',
  'historyRetention',
  'requestTimeout',
  'shutdownDelayDuration',
  'nodeMonitorGracePeriod',
  'nodeMonitorPeriod',
  'nodeStartupGracePeriod',
  'nodeEvictionRate',
  'secondaryNodeEvictionRate',
  'unhealthyZoneThreshold',
  'largeClusterSizeThreshold',
  'terminatedPodGcThreshold',
];

export const optionRowOf = (name: string): OptionRow | undefined => optionRows.find((row) => row.name === name);

/** The cluster's options that differ from their defaults. */
export function clusterOptionsOf(config: Config): WrittenOptions {
  const changed = clusterOptionNames.flatMap((name) => {
    const row = optionRowOf(name)!;
    const fallback = row.fallback === undefined ? undefined : parseOption(row, 'default', row.fallback);
    if (isDeepStrictEqual(config[name], fallback)) return [];
    return [[name, row.kind === 'duration' ? `${config[name]}ms` : config[name]]];
  });
  return Object.fromEntries(changed);
}

/** Empty when the data directory was not restored from a snapshot. Throws ConfigError. */
export function readRestoredOptions(dataDir: string): WrittenOptions {
  const file = join(dataDir, restoredOptionsName);
  if (!existsSync(file)) return {};
  try {
    const { format, options } = JSON.parse(readFileSync(file, 'utf8')) as RestoredOptions;
    if (format !== 1) throw new Error(`format ${format} is not known to this version`);
    if (typeof options !== 'object' || options === null) throw new Error('it has no options');
    return options;
  } catch (error) {
    throw new ConfigError(`${file}: ${errorMessage(error)}; repair it, or remove it and give the options as flags`);
  }
}

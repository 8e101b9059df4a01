// The options that `--profile cis` changes, and those that contradict it. The numbers are items of kube-bench's k3s-cis-1.9.
import { type Config, kebab } from './options.ts';

/** The defaults of cluster options under the profile. A flag or `balsactl config set` still overrides them. */
const cisDefaults: Partial<Config> = {
  anonymousAuth: false,
  auditLogMaxage: 30,
  auditLogMaxbackup: 10,
  auditLogMaxsize: 100,
};

/** Returns the default that the profile gives to an option. Undefined if it leaves the option alone. */
export const profileDefault = ({ profile }: Pick<Config, 'profile'>, name: keyof Config): unknown =>
  profile === 'cis' ? cisDefaults[name] : undefined;

/**
 * The admission plugins that the profile turns on. `--disable-admission-plugins` may still turn them off, because
 * kube-bench leaves the decision about these plugins to the administrator.
 */
export const cisAdmissionPlugins: readonly string[] = ['AlwaysPullImages', 'DenyServiceExternalIPs', 'EventRateLimit'];

export const cisPodMaxPids = 4096;

interface Conflict {
  readonly option: keyof Config;
  readonly item: string;
  readonly needs: string;
  readonly exists: (config: Config) => boolean;
}

const pluginStaysOn = (plugin: string, item: string): Conflict => ({
  option: 'disableAdmissionPlugins',
  item,
  needs: `the admission plugin ${plugin}`,
  exists: (config) => config.disableAdmissionPlugins.includes(plugin),
});

const conflicts: readonly Conflict[] = [
  { option: 'anonymousAuth', item: '1.2.1', needs: 'the value false', exists: (config) => config.anonymousAuth },
  {
    option: 'tokenAuthFile',
    item: '1.2.2',
    needs: 'no static tokens',
    exists: (config) => config.tokenAuthFile !== '',
  },
  {
    option: 'authorizationMode',
    item: '1.2.6 to 1.2.8',
    needs: 'Node and RBAC, without AlwaysAllow',
    exists: ({ authorizationMode: modes }) =>
      modes.includes('AlwaysAllow') || !modes.includes('Node') || !modes.includes('RBAC'),
  },
  pluginStaysOn('ServiceAccount', '1.2.12'),
  pluginStaysOn('NamespaceLifecycle', '1.2.13'),
  pluginStaysOn('PodSecurity', '5.2.1'),
  {
    option: 'terminatedPodGcThreshold',
    item: '1.3.1',
    needs: 'a threshold above 0',
    exists: (config) => config.terminatedPodGcThreshold === 0,
  },
];

export const describeConflict = ({ option, item, needs }: Omit<Conflict, 'exists'>): string =>
  `--${kebab(option)}: --profile cis needs ${needs} (CIS ${item}): change or unset this option, or unset the profile`;

/** Returns an error message if an option contradicts `--profile cis`. The profile's defaults must already be applied to `config`. */
export function profileConflict(config: Config): string | undefined {
  const conflict = config.profile === 'cis' ? conflicts.find(({ exists }) => exists(config)) : undefined;
  return conflict && describeConflict(conflict);
}

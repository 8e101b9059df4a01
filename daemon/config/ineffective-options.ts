import { isDeepStrictEqual } from 'node:util';
import { rowsWithTraits } from './cluster-settings.ts';
import { controllerOptions } from './options/controllers.ts';
import { kubeletOptions } from './options/kubelet.ts';
import { type Config, kebab, type OptionRow, optionRows } from './options.ts';
import { parseOption } from './parse.ts';
import { isDisabled } from './parts.ts';
import { restoredOptionsName } from './restored-options.ts';
import { usesOwnContainerd } from './runtime-options.ts';
import { usesS3 } from './s3-options.ts';

interface Dependency {
  /** Matches the names of the options that depend on another. */
  readonly options: RegExp;
  readonly needs: string;
  readonly isMet: (config: Config) => boolean;
}

const named = (rows: readonly OptionRow[]): RegExp => new RegExp(`^(${rows.map(({ name }) => name).join('|')})$`);

/** The first that is not met is reported. */
const dependencies: readonly Dependency[] = [
  { options: /^externalCni/, needs: '--role agent', isMet: (config) => config.role.includes('agent') },
  {
    options: /^podRouting$/,
    needs: "Balsa's pod network on this node",
    isMet: (config) => config.role.includes('agent') && !isDisabled(config, 'network'),
  },
  {
    options: /^token$/,
    needs: '--join: to let nodes join with a secret of your own, use --token-file',
    isMet: (config) => config.join !== '',
  },
  {
    options: /^serverTokenFile$/,
    needs: '--role server: keep that secret off agents',
    isMet: (config) => config.role.includes('server'),
  },
  {
    options: /^auditLog/,
    needs: '--audit-policy-file',
    isMet: (config) => config.auditPolicyFile !== '' || config.profile === 'cis',
  },
  { options: /^acme/, needs: '--acme-email', isMet: (config) => config.acmeEmail !== '' },
  {
    options: /^ingress(Nodes|NginxClass|ExclusiveHosts|DefaultCertificate|RedirectHttps)$/,
    needs: '--ingress-controller balsa: configure Traefik in its HelmChartConfig',
    isMet: (config) => config.ingressController !== 'traefik',
  },
  { options: /^oidc/, needs: '--oidc-issuer-url', isMet: (config) => config.oidcIssuerUrl !== '' },
  {
    options: /^(snapshotter|defaultRuntime|sharedShims|selinux)$/,
    needs: "balsad's own containerd",
    isMet: usesOwnContainerd,
  },
  {
    options: /^containerLogMax/,
    needs: "a runtime that lets the kubelet rotate logs: set log-opts in Docker's daemon.json",
    isMet: (config) => !config.docker,
  },
  { options: /^(providerId|docker)$/, needs: '--role agent', isMet: (config) => config.role.includes('agent') },
  { options: /^pluginDir$/, needs: '--role server', isMet: (config) => config.role.includes('server') },
  {
    options: named(
      rowsWithTraits.filter((row) => row.scope === 'cluster' && !row.onEveryNode && row.name !== 'networkEncryption'),
    ),
    needs: '--role server: set it for the cluster with balsactl config set',
    isMet: (config) => config.role.includes('server'),
  },
  {
    options: /^(manifestsDir|historyMaxBytes|etcdS3.*)$/,
    needs: '--role server',
    isMet: (config) => config.role.includes('server'),
  },
  {
    options: named(Object.values(kubeletOptions).flat()),
    needs: '--role agent',
    isMet: (config) => config.role.includes('agent'),
  },
  {
    options:
      /^(nodeLabel|nodeTaint|proxyMode|nodeportAddresses|loadBalancerExtraIp|resolvConf|ingress(BindAddress|TrustedProxies|ProxyProtocol|AccessLog))$/,
    needs: '--role agent',
    isMet: (config) => config.role.includes('agent'),
  },
  { options: /^auditLogPath$/, needs: '--role server', isMet: (config) => config.role.includes('server') },
  {
    options: /^etcd(Ca|Cert|Key)file$/,
    needs: '--store-endpoints',
    isMet: (config) => config.storeEndpoints.length > 0,
  },
  {
    options: /^historyMaxBytes$/,
    needs: 'a --history-retention above 0s',
    isMet: (config) => config.historyRetention > 0,
  },
  {
    options:
      /^ingress(BindAddress|TrustedProxies|ProxyProtocol|AccessLog|Nodes|NginxClass|ExclusiveHosts|DefaultCertificate|RedirectHttps)$/,
    needs: 'the parts ingress and gateway, which are disabled',
    isMet: (config) => !isDisabled(config, 'ingress') || !isDisabled(config, 'gateway'),
  },
  {
    // A new cluster sets fastFailover without being asked.
    options: named(controllerOptions.Controllers.filter(({ name }) => name !== 'fastFailover')),
    needs: 'the part controllers, which is disabled',
    isMet: (config) => !isDisabled(config, 'controllers'),
  },
  {
    options: /^default.*TolerationSeconds$/,
    needs: 'the admission plugin DefaultTolerationSeconds, which is disabled',
    isMet: (config) => !config.disableAdmissionPlugins.includes('DefaultTolerationSeconds'),
  },
  { options: /^etcdS3/, needs: '--etcd-s3-bucket', isMet: usesS3 },
  {
    options: /^authorizationWebhookConfigFile$/,
    needs: 'Webhook in --authorization-mode',
    isMet: (config) => config.authorizationMode.includes('Webhook'),
  },
  {
    options: /^disableDefaultRegistryEndpoint$/,
    needs: '--private-registry',
    isMet: (config) => config.privateRegistry !== '',
  },
  {
    options: /^evictionMaxPodGracePeriod$/,
    needs: '--eviction-soft',
    isMet: (config) => Object.keys(config.evictionSoft).length > 0,
  },
  { options: /^nodeIpv6$/, needs: 'an IPv6 range in --pod-cidr', isMet: (config) => config.podCidr.includes(',') },
  {
    options: /^(proxyMode|nodeportAddresses|loadBalancerExtraIp)$/,
    needs: 'the part proxy, which is disabled',
    isMet: (config) => !isDisabled(config, 'proxy'),
  },
  {
    options: /^loadBalancer(Pool|ExtraIp)$/,
    needs: 'the part load-balancer, which is disabled',
    isMet: (config) => !isDisabled(config, 'load-balancer'),
  },
];

function isDefault(config: Config, row: OptionRow): boolean {
  if (row.fallback === undefined && row.scope === 'node') return config.sources?.[row.name] === undefined;
  const fallback = row.fallback === undefined ? undefined : parseOption(row, 'default', row.fallback);
  return isDeepStrictEqual(config[row.name as keyof Config], fallback);
}

/** Returns a warning for each option that is set without the one that it depends on. Refusing would stop nodes that run today. */
export function ineffectiveOptions(config: Config): string[] {
  const unmet = dependencies.filter(({ isMet }) => !isMet(config));
  return optionRows.flatMap((row) => {
    const dependency = unmet.find(({ options }) => options.test(row.name));
    if (dependency === undefined || isDefault(config, row)) return [];
    const flag = `--${kebab(row.name)}`;
    const source = config.sources?.[row.name] ?? flag;
    // Restored options get no warning, because the user did not type them.
    if (source.startsWith(restoredOptionsName)) return [];
    return `${flag} has no effect without ${dependency.needs}${source === flag ? '' : ` (set in ${source})`}`;
  });
}

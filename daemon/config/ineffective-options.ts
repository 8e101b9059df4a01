import { isDeepStrictEqual } from 'node:util';
import { type Config, kebab, type OptionRow, optionRows } from './options.ts';
import { parseOption } from './parse.ts';
import { isDisabled } from './parts.ts';
import { usesOwnContainerd } from './runtime-options.ts';

interface Dependency {
  /** Matches the names of the options that depend on another. */
  readonly options: RegExp;
  readonly needs: string;
  readonly isMet: (config: Config) => boolean;
}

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
  { options: /^auditLog/, needs: '--audit-policy-file', isMet: (config) => config.auditPolicyFile !== '' },
  { options: /^acme/, needs: '--acme-email', isMet: (config) => config.acmeEmail !== '' },
  {
    options: /^ingress(NginxClass|ExclusiveHosts|DefaultCertificate|RedirectHttps)$/,
    needs: '--ingress-controller balsa: configure Traefik in its HelmChartConfig',
    isMet: (config) => config.ingressController !== 'traefik',
  },
  { options: /^oidc/, needs: '--oidc-issuer-url', isMet: (config) => config.oidcIssuerUrl !== '' },
  {
    options: /^(snapshotter|defaultRuntime)$/,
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
];

function isDefault(config: Config, row: OptionRow): boolean {
  const fallback = row.fallback === undefined ? undefined : parseOption(row, 'default', row.fallback);
  return isDeepStrictEqual(config[row.name as keyof Config], fallback);
}

/** Returns a warning for each option that is set without the one that it depends on. Refusing would stop nodes that run today. */
export function ineffectiveOptions(config: Config): string[] {
  return dependencies
    .filter(({ isMet }) => !isMet(config))
    .flatMap(({ options, needs }) =>
      optionRows
        .filter((row) => options.test(row.name) && !isDefault(config, row))
        .map((row) => `--${kebab(row.name)} has no effect without ${needs}`),
    );
}

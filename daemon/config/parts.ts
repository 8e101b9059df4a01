/** The built-in parts that `--disable` takes away. */
export const partNames = [
  'ingress',
  'gateway',
  'dns',
  'proxy',
  'network',
  'network-policy',
  'load-balancer',
  'local-path',
  'metrics',
  'helm',
  'controllers',
  'scheduler',
] as const;

export type Part = (typeof partNames)[number];

/** Without `--disable`, the option is undefined: a node that has joined then has its server's. */
export const isDisabled = (config: { readonly disable?: readonly string[] }, part: Part): boolean =>
  config.disable?.includes(part) ?? false;

export const hasIngressPort = (config: {
  readonly ingressHttpPort: number;
  readonly ingressHttpsPort: number;
}): boolean => config.ingressHttpPort > 0 || config.ingressHttpsPort > 0;

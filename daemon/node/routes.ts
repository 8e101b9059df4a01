/** The wiring of HAProxy and of its two sources of routes, Ingresses and Gateways. Either can be absent. */

import { ingressNodeChoice } from '../apimachinery/balsa/ingress-nodes.ts';
import type { Config } from '../config/config.ts';
import { kebab, optionRows } from '../config/options.ts';
import { hasIngressPort, isDisabled } from '../config/parts.ts';
import { startGateway } from '../gateway/gateway.ts';
import { Router } from '../haproxy/router.ts';
import type { Listener } from '../haproxy/routing.ts';
import { startIngress } from '../ingress/ingress.ts';
import type { Stoppable } from '../lib/components/component.ts';
import { canonicalIp } from '../lib/ip.ts';
import type { Logger } from '../lib/logger.ts';
import type { Reachability } from '../node-loss/rules/reachability.ts';
import type { Clients } from './agent.ts';

type Context = { readonly config: Config; readonly logger: Logger };
type Needs = { readonly access: Clients; readonly haproxy: Router };

export const servesIngress = (config: Config): boolean => hasIngressPort(config) && !isDisabled(config, 'ingress');
/** A node without Ingress ports leaves HTTP to another controller. */
export const servesGateway = (config: Config): boolean => hasIngressPort(config) && !isDisabled(config, 'gateway');
/** For the leader, whose own ports must not decide for the cluster. */
export const serversHaveIngressPort = (config: Config): boolean =>
  config.serversHaveIngressPort ?? hasIngressPort(config);
export const gatewayPool = (config: Config): readonly string[] =>
  isDisabled(config, 'load-balancer') ? [] : config.loadBalancerPool;
export const runsHaproxy = (config: Config): boolean => servesIngress(config) || servesGateway(config);

/** A port that is free now may be needed later, by Balsa itself or by an Ingress. */
export function reservedPort(config: Config, { port, address, tls, streams }: Listener): string | undefined {
  if (port >= config.nodePortRange.from && port <= config.nodePortRange.to) return 'it is in the range of node ports';
  const option = optionRows.find(({ name, kind }) => kind === 'port' && config[name as keyof Config] === port)?.name;
  if (option === undefined) return undefined;
  const isShared = option === 'ingressHttpPort' || option === 'ingressHttpsPort';
  const fitsIngress = option === 'ingressHttpsPort' ? tls : !tls && !streams;
  if (isShared && (!servesIngress(config) || address || fitsIngress)) return undefined;
  return `it is Balsa's --${kebab(option)}`;
}

export function startRouter(
  { access, reachability }: Pick<Needs, 'access'> & { readonly reachability?: Reachability | undefined },
  { config, logger }: Context,
): Router {
  return new Router({
    client: access.clients['balsa-ingress'],
    policyClient: access.clients['balsa-network'],
    nodeClient: access.clients.kubelet,
    nodeName: config.nodeName,
    ...ingressNodeChoice(config),
    dataDir: config.dataDir,
    runDir: config.runDir,
    sources: [
      ...(servesIngress(config) ? (['ingress'] as const) : []),
      ...(servesGateway(config) ? (['gateway'] as const) : []),
    ],
    bindAddresses: config.ingressBindAddress.map(canonicalIp),
    metricsPort: config.ingressMetricsPort,
    trustedProxies: config.ingressTrustedProxies,
    proxyProtocol: config.ingressProxyProtocol,
    accessLog: config.ingressAccessLog,
    reserved: (listener) => reservedPort(config, listener),
    clusterDns: config.clusterDns,
    clusterDomain: config.clusterDomain,
    reachability,
    logger,
  });
}

export function startIngressRoutes({ access, haproxy: router }: Needs, { config, logger }: Context): Stoppable {
  const { ingressHttpPort: httpPort, ingressHttpsPort: httpsPort, strictNamespaces } = config;
  return startIngress({
    client: access.clients['balsa-ingress'],
    router,
    httpPort,
    httpsPort,
    strictNamespaces,
    logger,
  });
}

export function startGatewayRoutes({ access, haproxy: router }: Needs, { config, logger }: Context): Stoppable {
  return startGateway({ client: access.clients['balsa-ingress'], router, pool: gatewayPool(config), logger });
}

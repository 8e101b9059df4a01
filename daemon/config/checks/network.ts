// Checks of ranges, addresses, names and ports that need only the options.
import { isIP } from 'node:net';
import { isWildcard } from '../../lib/host-port.ts';
import { cidrsContain, cidrsOverlap, nthAddress, parseCidr } from '../../lib/ip.ts';
import type { Config } from '../options.ts';
import { isDisabled } from '../parts.ts';
import { firstBad, type OptionCheck } from './check.ts';

/** Unspecified, loopback, multicast and broadcast. */
export const noHostRanges = ['0.0.0.0/8', '127.0.0.0/8', '224.0.0.0/3', '::/127', 'ff00::/8'];

const rangesOf = (cidrs: string): string[] => cidrs.split(',');
const isDnsName = (name: string): boolean => /^[\w-]{1,63}(\.[\w-]{1,63})*\.?$/.test(name);

type PortOption = Extract<keyof Config, `${string}Port`> & Exclude<keyof Config, 'serversHaveIngressPort'>;

interface Listener {
  readonly option: PortOption;
  readonly role: 'server' | 'agent';
  /** The node starts without it. */
  readonly isOptional?: true;
  readonly when?: (config: Config) => boolean;
}

const embedsStore = (config: Config): boolean => config.storeEndpoints.length === 0;
const routes = (config: Config): boolean => !isDisabled(config, 'ingress') || !isDisabled(config, 'gateway');

export const listeners: readonly Listener[] = [
  { option: 'apiPort', role: 'server' },
  { option: 'storeClientPort', role: 'server', when: embedsStore },
  { option: 'storePeerPort', role: 'server', when: embedsStore },
  { option: 'controlPort', role: 'server' },
  { option: 'kubeletPort', role: 'agent' },
  { option: 'apiRelayPort', role: 'agent', isOptional: true },
  { option: 'proxyHealthPort', role: 'agent', isOptional: true, when: (config) => !isDisabled(config, 'proxy') },
  { option: 'ingressHttpPort', role: 'agent', isOptional: true, when: routes },
  { option: 'ingressHttpsPort', role: 'agent', isOptional: true, when: routes },
  { option: 'ingressMetricsPort', role: 'agent', isOptional: true, when: routes },
];

export const listens = (config: Config, { role, when }: Listener): boolean =>
  config.role.includes(role) && (when?.(config) ?? true);

const portChecks = listeners.flatMap((one, index): OptionCheck[] => [
  {
    options: [one.option],
    severity: 'warn',
    problem: (config) =>
      !one.isOptional &&
      listens(config, one) &&
      config[one.option] === 0 &&
      'port 0 is a random port, which clients cannot find: give a port from 1 to 65535',
  },
  ...listeners.slice(0, index).map(
    (other): OptionCheck => ({
      options: [other.option, one.option],
      severity: one.isOptional || other.isOptional ? 'warn' : 'refuse',
      problem: (config) =>
        listens(config, one) &&
        listens(config, other) &&
        config[one.option] !== 0 &&
        config[one.option] === config[other.option] &&
        `both are ${config[one.option]}: give each a port of its own`,
    }),
  ),
]);

/** The first node's pods and the first Services take the start of their ranges. */
const collideAtOnce = ({ podCidr, serviceCidr }: Config): boolean =>
  rangesOf(podCidr).some((range) => cidrsContain(rangesOf(serviceCidr), nthAddress(range, 0)));

const overlap = ({ podCidr, serviceCidr }: Config): string | false =>
  rangesOf(podCidr).some((pods) => rangesOf(serviceCidr).some((services) => cidrsOverlap(pods, services))) &&
  `${podCidr} and ${serviceCidr} overlap, so a pod and a Service can get the same address: create the cluster with separate ranges`;

/** A subnet's first and last addresses and its gateway go to no pod. */
const reservedAddresses = 3;

function tooManyPods({ maxPods, nodeCidrMaskSize }: Config): string | false {
  const addresses = 2 ** (32 - nodeCidrMaskSize) - reservedAddresses;
  const needed = Math.max(8, 32 - Math.ceil(Math.log2(maxPods + reservedAddresses)));
  return (
    maxPods > addresses &&
    `this node accepts ${maxPods} pods, but its /${nodeCidrMaskSize} has addresses for ${addresses}, so further pods cannot start: use --max-pods ${addresses}, or create the cluster with --node-cidr-mask-size ${needed}`
  );
}

export const networkChecks: readonly OptionCheck[] = [
  ...portChecks,
  {
    options: ['maxPods', 'nodeCidrMaskSize'],
    role: 'agent',
    severity: 'advise',
    problem: (config) => !isDisabled(config, 'network') && tooManyPods(config),
  },
  {
    options: ['podCidr', 'serviceCidr'],
    role: 'server',
    severity: 'refuse-new',
    problem: (config) => !isDisabled(config, 'network') && collideAtOnce(config) && overlap(config),
  },
  {
    options: ['podCidr', 'serviceCidr'],
    role: 'server',
    severity: 'warn',
    problem: (config) => !isDisabled(config, 'network') && !collideAtOnce(config) && overlap(config),
  },
  ...(['podCidr', 'serviceCidr'] as const).map(
    (name): OptionCheck => ({
      options: [name],
      role: 'server',
      severity: 'refuse-new',
      problem: (config) =>
        firstBad(
          rangesOf(config[name]),
          (range) => !cidrsContain(noHostRanges, nthAddress(range, 0)),
          'is a range of loopback, multicast or unspecified addresses: use a private range',
        ),
    }),
  ),
  {
    options: ['podCidr'],
    role: 'server',
    severity: 'refuse-new',
    problem: (config) =>
      !isDisabled(config, 'network') &&
      firstBad(
        rangesOf(config.podCidr).slice(1),
        (range) => parseCidr(range)!.prefixLength <= 64,
        'is smaller than the /64 that each node gets: use a /56',
      ),
  },
  {
    options: ['clusterDns', 'serviceCidr'],
    role: 'server',
    severity: 'warn',
    problem: (config) =>
      !isDisabled(config, 'dns') &&
      !cidrsContain(rangesOf(config.serviceCidr), config.clusterDns) &&
      `${config.clusterDns} is outside ${config.serviceCidr}, so the Service kube-dns cannot have it: choose an address in that range`,
  },
  {
    options: ['clusterDns'],
    role: 'server',
    severity: 'refuse-new',
    problem: ({ clusterDns, serviceCidr }) =>
      clusterDns === nthAddress(rangesOf(serviceCidr)[0]!, 1) &&
      `${clusterDns} is the address of the Service kubernetes: choose another, or leave the option out`,
  },
  {
    options: ['clusterDomain'],
    role: 'server',
    severity: 'refuse-new',
    problem: ({ clusterDomain }) => firstBad([clusterDomain], isDnsName, 'is not a DNS name such as cluster.local'),
  },
  {
    options: ['tlsSan'],
    role: 'server',
    severity: 'warn',
    problem: ({ tlsSan }) =>
      firstBad(
        tlsSan,
        (name) => isIP(name) !== 0 || isDnsName(name.replace(/^\*\./, '')),
        'matches no server: give a host name or an IP address, without a scheme, port or prefix length',
      ),
  },
  {
    options: ['nodeIp'],
    severity: 'warn',
    problem: ({ nodeIp }) =>
      isWildcard(nodeIp) && `no node can reach ${nodeIp}: give one of this host's addresses, or leave the option out`,
  },
  {
    options: ['nodeIpv6'],
    role: 'agent',
    severity: 'warn',
    problem: ({ nodeIpv6 }) =>
      nodeIpv6 !== undefined && isIP(nodeIpv6) !== 6 && `${nodeIpv6} is not an IPv6 address: that goes in --node-ip`,
  },
  {
    options: ['bindAddress'],
    severity: 'warn',
    problem: ({ bindAddress, nodeIp }) =>
      !isWildcard(bindAddress) &&
      bindAddress !== nodeIp &&
      `nothing listens on the node's address, ${nodeIp}, which kubeconfigs and other nodes use: give the same address as --node-ip`,
  },
];

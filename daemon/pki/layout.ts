import type { X509Certificate } from 'node:crypto';
import { type AgentComponent, agentSubjects } from '../apimachinery/balsa/agent-identity.ts';
import type { Config } from '../config/options.ts';
import { nthAddress } from '../lib/ip.ts';

/** One CA per purpose: a certificate for one is worth nothing to another. File names are kubeadm's. */
export const caRows = [
  { name: 'ca', commonName: 'kubernetes' },
  { name: 'front-proxy-ca', commonName: 'front-proxy-ca' },
  { name: 'etcd/ca', commonName: 'etcd-ca' },
] as const;

export type CaName = (typeof caRows)[number]['name'];

/** Whether Balsa made this CA. How long a CA lasts that the user supplied is the user's decision. */
export const isOwnCa = (ca: X509Certificate, commonName: string): boolean =>
  ca.subject === `CN=${commonName}` &&
  ca.publicKey.asymmetricKeyDetails?.namedCurve === 'prime256v1' &&
  ca.verify(ca.publicKey);

export interface LeafRow {
  /** Path below the PKI directory, without `.crt` and `.key`. */
  readonly name: string;
  readonly ca: CaName;
  readonly commonName: (config: Config) => string;
  readonly organizations?: readonly string[];
  readonly names?: (config: Config) => readonly string[];
  readonly usages: readonly ('server' | 'client')[];
}

const local = ['localhost', '127.0.0.1', '::1'];
const ownNames = (config: Config): readonly string[] => [config.nodeName, config.nodeIp, ...local];
const apiServerNames = (config: Config): readonly string[] => [
  'kubernetes',
  'kubernetes.default',
  'kubernetes.default.svc',
  `kubernetes.default.svc.${config.clusterDomain}`,
  nthAddress(config.serviceCidr.split(',')[0]!, 1),
  ...ownNames(config),
  ...config.tlsSan,
  ...config.nodeExternalIp,
  ...(config.apiAddress === undefined ? [] : [config.apiAddress]),
];

/** Every certificate of a node, once. Names, subjects and usages are those kubeadm gives, so that dashboards and people know them. */
export const leafRows = [
  { name: 'apiserver', ca: 'ca', commonName: () => 'kube-apiserver', names: apiServerNames, usages: ['server'] },
  {
    name: 'apiserver-kubelet-client',
    ca: 'ca',
    commonName: () => 'kube-apiserver-kubelet-client',
    organizations: ['system:masters'],
    usages: ['client'],
  },
  {
    name: 'admin',
    ca: 'ca',
    commonName: () => 'kubernetes-admin',
    organizations: ['system:masters'],
    usages: ['client'],
  },
  {
    name: 'kubelet',
    ca: 'ca',
    commonName: (config) => `system:node:${config.nodeName}`,
    organizations: ['system:nodes'],
    names: ownNames,
    usages: ['server', 'client'],
  },
  {
    name: 'control',
    ca: 'ca',
    commonName: () => 'balsa-control',
    names: (config) => ['balsa-control', ...ownNames(config)],
    usages: ['server', 'client'],
  },
  {
    name: 'front-proxy-client',
    ca: 'front-proxy-ca',
    commonName: () => 'front-proxy-client',
    usages: ['client'],
  },
  {
    name: 'etcd/server',
    ca: 'etcd/ca',
    commonName: (config) => config.nodeName,
    names: ownNames,
    usages: ['server', 'client'],
  },
  {
    name: 'etcd/peer',
    ca: 'etcd/ca',
    commonName: (config) => config.nodeName,
    names: ownNames,
    usages: ['server', 'client'],
  },
  {
    name: 'etcd/healthcheck-client',
    ca: 'etcd/ca',
    commonName: () => 'kube-etcd-healthcheck-client',
    usages: ['client'],
  },
] as const satisfies readonly LeafRow[];

export type LeafName = (typeof leafRows)[number]['name'];

export interface AgentLeafRow {
  readonly name: string;
  readonly commonName: (nodeName: string) => string;
  readonly organizations: readonly string[];
  /** The node's own name and address are in it: others connect to what shows it. */
  readonly serves: boolean;
}

const componentRow = <Name extends AgentComponent>(name: Name): AgentLeafRow & { readonly name: Name } => ({
  name,
  commonName: () => agentSubjects[name].name,
  organizations: agentSubjects[name].groups,
  serves: false,
});

/** Every certificate of a node that is no server, once; all are signed by `ca` and served to the node when it joins. */
export const agentLeafRows = [
  { name: 'kubelet', commonName: (name) => `system:node:${name}`, organizations: ['system:nodes'], serves: true },
  ...(Object.keys(agentSubjects) as AgentComponent[]).map(componentRow),
] as const satisfies readonly AgentLeafRow[];

export type AgentLeafName = (typeof agentLeafRows)[number]['name'];

import type { OptionGroups } from './row.ts';

export const clusterOptions = {
  Cluster: [
    {
      name: 'join',
      kind: 'string',
      fallback: '',
      help: "server to join, as host[:port]; on a node that has already joined, a server's new address",
    },
    {
      name: 'token',
      kind: 'string',
      fallback: '',
      help: 'join token from `balsactl token create`; used only at the first start',
    },
    {
      name: 'apiAddress',
      kind: 'ip',
      help: "virtual IP for a highly available API: a free address on the servers' network, held by the leader; joining servers inherit it",
    },
    {
      name: 'manifestsDir',
      kind: 'path',
      help: 'directory of manifests that a server applies at its start and when they change (default: manifests in the data directory)',
    },
    {
      name: 'tlsSan',
      kind: 'list',
      fallback: [],
      help: "extra host names and IP addresses for the API server's certificate",
    },
    {
      name: 'tlsMinVersion',
      kind: 'choice',
      fallback: 'VersionTLS12',
      choices: ['VersionTLS12', 'VersionTLS13'],
      help: 'minimum TLS version of the API and the kubelet: VersionTLS12 or VersionTLS13',
    },
    {
      name: 'certificateLifetime',
      kind: 'duration',
      fallback: '2160h',
      help: 'lifetime of node and component certificates, which are renewed automatically',
    },
  ],
  'External etcd': [
    {
      name: 'storeEndpoints',
      kind: 'list',
      fallback: [],
      help: 'client URLs of an external etcd that stores the cluster instead of the embedded store; needed on every server',
    },
    {
      name: 'etcdCafile',
      kind: 'path',
      fallback: '',
      help: "CA certificate that verifies the external etcd; if unset, Node's built-in CAs",
    },
    { name: 'etcdCertfile', kind: 'path', fallback: '', help: 'client certificate for the external etcd' },
    { name: 'etcdKeyfile', kind: 'path', fallback: '', help: 'key of --etcd-certfile' },
  ],
} as const satisfies OptionGroups;

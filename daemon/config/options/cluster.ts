import type { OptionGroups } from './row.ts';

export const clusterOptions = {
  Cluster: [
    {
      name: 'join',
      scope: 'node',
      kind: 'string',
      fallback: '',
      help: "server to join, as host[:join port] or as the API's https:// URL; on a node that has already joined, a server's new address",
    },
    {
      name: 'token',
      scope: 'node',
      kind: 'string',
      fallback: '',
      help: 'join token from `balsactl token create`; used only at the first start',
    },
    {
      name: 'tokenFile',
      scope: 'node',
      kind: 'path',
      fallback: '',
      help: 'file with the secret that admits agents, the same on the first server and on joining agents; or with a join token',
    },
    {
      name: 'serverTokenFile',
      scope: 'node',
      kind: 'path',
      fallback: '',
      help: 'file with the secret that admits servers, the same on the first server and on joining servers',
    },
    {
      name: 'apiAddress',
      scope: 'cluster',
      kind: 'ip',
      help: "virtual IP for a highly available API: a free address on the servers' network, held by the leader",
    },
    {
      name: 'manifestsDir',
      scope: 'node',
      kind: 'path',
      help: 'directory of manifests that a server applies at its start and when they change (default: manifests in the data directory)',
    },
    {
      name: 'tlsSan',
      scope: 'cluster',
      kind: 'list',
      fallback: [],
      help: "extra host names and IP addresses for the API server's certificate",
    },
    {
      name: 'tlsMinVersion',
      scope: 'cluster',
      kind: 'choice',
      fallback: 'VersionTLS12',
      choices: ['VersionTLS12', 'VersionTLS13'],
      help: 'minimum TLS version of the API and the kubelet: VersionTLS12 or VersionTLS13',
    },
    {
      name: 'certificateLifetime',
      scope: 'cluster',
      kind: 'duration',
      fallback: '2160h',
      help: 'lifetime of node and component certificates, which are renewed automatically',
    },
  ],
  'External etcd': [
    {
      name: 'storeEndpoints',
      scope: 'node',
      kind: 'list',
      fallback: [],
      help: 'client URLs of an external etcd that stores the cluster instead of the embedded store; needed on every server',
    },
    {
      name: 'etcdCafile',
      scope: 'node',
      kind: 'path',
      fallback: '',
      help: "CA certificate that verifies the external etcd; if unset, Node's built-in CAs",
    },
    {
      name: 'etcdCertfile',
      scope: 'node',
      kind: 'path',
      fallback: '',
      help: 'client certificate for the external etcd',
    },
    { name: 'etcdKeyfile', scope: 'node', kind: 'path', fallback: '', help: 'key of --etcd-certfile' },
  ],
} as const satisfies OptionGroups;

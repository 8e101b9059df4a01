import { mkdirSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { clientCertificate, newCa, servingCertificate } from '../../../daemon/api/testing/certificates.ts';
import { writeKubeconfig } from '../../../daemon/client/kubeconfig.ts';
import { type ServerProcess, startServer } from '../../bench/common/processes.ts';
import { programPath } from '../../differential/programs.ts';
import { memberFlags } from '../../harness/etcd-member.ts';
import { debianEtcdDirectory } from '../../harness/test-etcd.ts';
import type { TestNode } from '../../harness/test-node.ts';
import * as k3s from './layout.ts';

/** Leads past the supervisor, from any host. */
export const directKubeconfig = `${k3s.dataDir}/server/cred/admin.kubeconfig`;

export function writeWithDirectory(path: string, content: string | Buffer): void {
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, content, { mode: 0o600 });
}

export function writeCredentials(address: string): void {
  const ca = newCa('k3s-server-ca');
  const names = `IP:127.0.0.1,IP:10.43.0.1,IP:${address},DNS:localhost,DNS:kubernetes.default.svc`;
  const admin = clientCertificate(ca, 'system:admin', ['system:masters']);
  for (const [name, { cert, key }] of Object.entries({ ca, admin, serving: servingCertificate(ca, names) })) {
    writeWithDirectory(`${k3s.tlsDir}/${name}.crt`, cert);
    writeWithDirectory(`${k3s.tlsDir}/${name}.key`, key);
  }
  for (const [path, server] of [
    [k3s.adminKubeconfig, `https://127.0.0.1:${k3s.supervisorPort}`],
    [directKubeconfig, `https://${address}:${k3s.apiserverPort}`],
  ])
    writeWithDirectory(path, writeKubeconfig('default', 'default', { server, ca: ca.cert, ...admin }));
}

function start(host: TestNode, name: string, command: readonly string[]): Promise<ServerProcess> {
  return startServer(...host.namespace.enter(command), host.directory, name);
}

function startKubernetes(host: TestNode, name: string, flags: object): Promise<ServerProcess> {
  return start(host, name, [programPath(name), ...Object.entries(flags).map(([flag, value]) => `--${flag}=${value}`)]);
}

/** Starts etcd, kube-apiserver and the supervisor, without waiting for them. */
export function startApi(host: TestNode): Promise<ServerProcess[]> {
  const etcd = { name: 'one', peer: '127.0.0.1:2380', clientUrl: 'http://127.0.0.1:2379' };
  const supervisor = fileURLToPath(new URL('supervisor.ts', import.meta.url));
  return Promise.all([
    start(host, 'etcd', [
      join(debianEtcdDirectory(), 'etcd'),
      ...memberFlags({ ...etcd, dataDir: `${k3s.dataDir}/server/db/etcd`, cluster: [etcd] }),
      `--listen-peer-urls=http://${etcd.peer}`,
    ]),
    startKubernetes(host, 'kube-apiserver', {
      'etcd-servers': etcd.clientUrl,
      'secure-port': k3s.apiserverPort,
      'advertise-address': host.namespace.address,
      'tls-cert-file': `${k3s.tlsDir}/serving.crt`,
      'tls-private-key-file': `${k3s.tlsDir}/serving.key`,
      'client-ca-file': `${k3s.tlsDir}/ca.crt`,
      'kubelet-client-certificate': `${k3s.tlsDir}/admin.crt`,
      'kubelet-client-key': `${k3s.tlsDir}/admin.key`,
      'kubelet-preferred-address-types': 'InternalIP',
      'service-account-key-file': `${k3s.tlsDir}/serving.key`,
      'service-account-signing-key-file': `${k3s.tlsDir}/serving.key`,
      'service-account-issuer': `https://kubernetes.default.svc.${k3s.clusterDomain}`,
      'api-audiences': `https://kubernetes.default.svc.${k3s.clusterDomain},k3s`,
      'service-cluster-ip-range': k3s.serviceCidr,
      'authorization-mode': 'Node,RBAC',
      'anonymous-auth': false,
      'allow-privileged': true,
    }),
    start(host, 'supervisor', [process.execPath, '--import=tsx', supervisor]),
  ]);
}

export function startControllers(host: TestNode): Promise<ServerProcess[]> {
  const common = { kubeconfig: directKubeconfig, 'secure-port': 0, 'leader-elect': false };
  return Promise.all([
    startKubernetes(host, 'kube-scheduler', common),
    startKubernetes(host, 'kube-controller-manager', {
      ...common,
      controllers: '*,tokencleaner,-service,-route,-cloud-node-lifecycle',
      'use-service-account-credentials': true,
      'service-account-private-key-file': `${k3s.tlsDir}/serving.key`,
      'root-ca-file': `${k3s.tlsDir}/ca.crt`,
      'allocate-node-cidrs': true,
      'cluster-cidr': k3s.podCidr,
      'service-cluster-ip-range': k3s.serviceCidr,
      'flex-volume-plugin-dir': join(host.directory, 'flex'),
      'kube-api-qps': 200,
    }),
  ]);
}

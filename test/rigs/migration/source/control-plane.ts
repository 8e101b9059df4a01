import { join } from 'node:path';
import type { ServerProcess } from '../../../bench/common/processes.ts';
import { memberFlags } from '../../../harness/etcd-member.ts';
import { programOfAnyRelease } from '../../differential/programs.ts';
import type { Server } from './controllers.ts';
import * as k3s from './layout.ts';

/** Runs a component under the name `k3s`, which client-go makes the manager of the fields that it writes. */
export function startKubernetes(server: Server, name: string, flags: object): Promise<ServerProcess> {
  const args = Object.entries(flags).map(([flag, value]) => `--${flag}=${value}`);
  return server.start(name, ['bash', '-c', 'GOGC=400 exec -a k3s "$@"', 'bash', programOfAnyRelease(name), ...args]);
}

/** Starts etcd and kube-apiserver, without waiting for them. */
export function startApi(server: Server): Promise<ServerProcess[]> {
  const etcd = { name: 'one', peer: '127.0.0.1:2380', clientUrl: 'http://127.0.0.1:2379' };
  return Promise.all([
    server.start('etcd', [
      'etcd',
      ...memberFlags({ ...etcd, dataDir: `${k3s.dataDir}/server/db/etcd`, cluster: [etcd] }),
      `--listen-peer-urls=http://${etcd.peer}`,
    ]),
    startKubernetes(server, 'kube-apiserver', {
      'etcd-servers': etcd.clientUrl,
      'secure-port': k3s.apiserverPort,
      'advertise-address': server.address,
      'tls-cert-file': `${k3s.tlsDir}/serving-kube-apiserver.crt`,
      'tls-private-key-file': `${k3s.tlsDir}/serving-kube-apiserver.key`,
      'client-ca-file': `${k3s.tlsDir}/server-ca.crt`,
      'kubelet-client-certificate': `${k3s.tlsDir}/client-admin.crt`,
      'kubelet-client-key': `${k3s.tlsDir}/client-admin.key`,
      'kubelet-preferred-address-types': 'InternalIP',
      'service-account-key-file': `${k3s.tlsDir}/serving-kube-apiserver.key`,
      'service-account-signing-key-file': `${k3s.tlsDir}/serving-kube-apiserver.key`,
      'service-account-issuer': `https://kubernetes.default.svc.${k3s.clusterDomain}`,
      'api-audiences': `https://kubernetes.default.svc.${k3s.clusterDomain},k3s`,
      'service-cluster-ip-range': k3s.serviceCidr,
      'authorization-mode': 'Node,RBAC',
      'anonymous-auth': false,
      'allow-privileged': true,
    }),
  ]);
}

export function startControllers(server: Server): Promise<ServerProcess[]> {
  const common = { kubeconfig: k3s.directKubeconfig, 'secure-port': 0, 'leader-elect': false };
  return Promise.all([
    startKubernetes(server, 'kube-scheduler', common),
    startKubernetes(server, 'kube-controller-manager', {
      ...common,
      controllers: '*,tokencleaner,-service,-route,-cloud-node-lifecycle',
      'use-service-account-credentials': true,
      'service-account-private-key-file': `${k3s.tlsDir}/serving-kube-apiserver.key`,
      'root-ca-file': `${k3s.tlsDir}/server-ca.crt`,
      'allocate-node-cidrs': true,
      'cluster-cidr': k3s.podCidr,
      'service-cluster-ip-range': k3s.serviceCidr,
      'flex-volume-plugin-dir': join(server.directory, 'flex'),
      'kube-api-qps': 200,
    }),
  ]);
}

import {
  clientCertificate,
  newCa,
  servingCertificate,
  type TestingPair,
} from '../../../../daemon/api/testing/certificates.ts';
import { writeKubeconfig } from '../../../../daemon/client/kubeconfig.ts';
import { write } from '../../../harness/files.ts';
import * as k3s from './layout.ts';

export type Role = 'server' | 'agent';

export interface Credentials {
  /** Of the host that runs kube-apiserver. */
  readonly address: string;
  readonly pairs: Readonly<Record<'ca' | 'admin' | 'serving', TestingPair>>;
}

export const writeWithDirectory = (path: string, content: string | Buffer): void => write(path, content, 0o600);

/** kube-apiserver runs at the first of the API's `addresses`. */
export function newCredentials(addresses: readonly string[]): Credentials {
  const ca = newCa('k3s-server-ca@1700000000');
  const ips = ['127.0.0.1', '10.43.0.1', ...addresses].map((address) => `IP:${address}`);
  const serving = servingCertificate(ca, `${ips},DNS:localhost,DNS:kubernetes,DNS:kubernetes.default.svc`);
  return {
    address: addresses[0],
    pairs: { ca, serving, admin: clientCertificate(ca, 'system:admin', ['system:masters']) },
  };
}

export function writeCredentials({ address, pairs }: Credentials, role: Role): void {
  const kubeconfig = (server: string) =>
    writeKubeconfig('default', 'default', { server, ca: pairs.ca.cert, ...pairs.admin });
  writeWithDirectory(k3s.directKubeconfig, kubeconfig(`https://${address}:${k3s.apiserverPort}`));
  if (role === 'agent') return;
  writeWithDirectory(k3s.adminKubeconfig, kubeconfig(`https://127.0.0.1:${k3s.supervisorPort}`));
  const files = { 'server-ca': pairs.ca, 'client-admin': pairs.admin, 'serving-kube-apiserver': pairs.serving };
  for (const [name, { cert, key }] of Object.entries(files)) {
    writeWithDirectory(`${k3s.tlsDir}/${name}.crt`, cert);
    writeWithDirectory(`${k3s.tlsDir}/${name}.key`, key);
  }
}

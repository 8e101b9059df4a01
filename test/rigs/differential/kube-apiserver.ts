import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { TestingHttp } from '../../../daemon/api/testing/http.ts';
import type { TestingServer } from '../../../daemon/api/testing/server.ts';
import { freePorts } from '../../harness/debian-etcd.ts';
import { eventually } from '../../harness/test-node.ts';
import { startProgram } from './programs.ts';

export interface KubeApiserver {
  /** The server it stands beside, with its address instead: the same certificates are good for both. */
  readonly server: TestingServer;
  stop(): Promise<void>;
}

/** By their names without dashes. */
export type Flags = Readonly<Record<string, string | number | boolean>>;

/** Kubernetes' own API server, ready, set up as `beside` is but for `more`. `etcd`: `host:port`. */
export async function startKubeApiserver(
  beside: TestingServer,
  etcd: string,
  more: Flags = {},
): Promise<KubeApiserver> {
  const directory = mkdtempSync(join(tmpdir(), 'balsa-original-'));
  const file = (name: string, text: string) => {
    writeFileSync(join(directory, name), text);
    return join(directory, name);
  };
  const serving = beside.servingCertificate('127.0.0.1');
  const key = file('serving.key', serving.key);
  const [port] = await freePorts(1);
  const flags = {
    'etcd-servers': `http://${etcd}`,
    'bind-address': '127.0.0.1',
    'secure-port': port,
    'advertise-address': '192.0.2.1',
    'tls-cert-file': file('serving.crt', serving.cert),
    'tls-private-key-file': key,
    'client-ca-file': file('ca.crt', beside.ca),
    'service-account-key-file': key,
    'service-account-signing-key-file': key,
    'service-account-issuer': 'https://kubernetes.default.svc.cluster.local',
    'service-cluster-ip-range': '10.96.0.0/12',
    'authorization-mode': 'Node,RBAC',
    'enable-admission-plugins': 'NodeRestriction',
    'allow-privileged': true,
    ...more,
  };
  const args = Object.entries(flags).map(([name, value]) => `--${name}=${value}`);
  const program = startProgram('kube-apiserver', args, directory);
  const server = { ...beside, api: { ...beside.api, url: `https://127.0.0.1:${port}` } };
  const stop = async () => {
    await program.stop();
    rmSync(directory, { recursive: true });
  };
  const http = new TestingHttp(server);
  try {
    for (const path of ['/readyz', '/api/v1/namespaces/default/services/kubernetes'])
      await eventually(path, async () => (await http.get(path)).code === 200);
  } catch (cause) {
    const log = program.log().slice(-2000);
    await stop();
    throw new Error(`kube-apiserver has not become ready:\n${log}`, { cause });
  } finally {
    await http.close();
  }
  return { server, stop };
}

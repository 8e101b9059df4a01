import { execFile } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { clientCertificate, newCa, newKey, servingCertificate } from '../../../daemon/api/testing/certificates.ts';
import { eventuallySucceeds } from '../../../daemon/lib/testing/eventually.ts';
import { temporaryDirectory } from '../../../daemon/lib/testing/temporary-directory.ts';
import { sh } from '../../harness/commands.ts';
import { enterPrivateNetwork } from '../../harness/private-network.ts';
import { withDescendants } from '../../harness/processes.ts';
import { builtPrograms, type Programs, programsIn } from '../../harness/test-node.ts';
import { programPath } from '../../rigs/differential/programs.ts';
import { apiserverEtcd } from './apiserver-etcd.ts';
import type { Scope } from './clean-up.ts';
import { residentMebibytes, type ServerProcess, startServer, versionOf } from './processes.ts';

/** Both control planes refuse to advertise 127.0.0.1, so the benchmark puts this address on its loopback interface. */
export const nodeAddress = '192.0.2.1';
export const apiUrl = 'https://127.0.0.1:6443';

/** As `enterPrivateNetwork`, with `nodeAddress`. */
export function enterControlPlaneNetwork(file: string): void {
  enterPrivateNetwork(file);
  sh(`ip address add ${nodeAddress}/32 dev lo`);
}

/** The processes of one control plane, with their files in `directory`. */
export class ControlPlane {
  readonly directory: string;
  /** The administrator's. */
  readonly kubeconfig: string;
  readonly #processes: ServerProcess[] = [];

  constructor(directory: string) {
    this.directory = directory;
    this.kubeconfig = join(directory, 'admin.kubeconfig');
  }

  /** Returns one in a new directory. The end of `scope` kills its processes and removes the directory. */
  static create(scope: Scope): ControlPlane {
    const plane = new ControlPlane(temporaryDirectory(scope));
    scope.teardown(async () => void (await Promise.all(plane.#processes.map((server) => server.stop()))));
    return plane;
  }

  /** Writes a file and returns its path. */
  file(name: string, content: string | Buffer): string {
    writeFileSync(join(this.directory, name), content, { mode: 0o600 });
    return join(this.directory, name);
  }

  async start(program: string, args: readonly string[]): Promise<void> {
    this.#processes.push(await startServer(program, args, this.directory));
  }

  /** Runs kubectl as the administrator. `command` is split at spaces. */
  async kubectl(command: string): Promise<string> {
    const args = [`--kubeconfig=${this.kubeconfig}`, `--cache-dir=${this.directory}/kubectl`, ...command.split(' ')];
    return (await promisify(execFile)(programPath('kubectl'), args, { maxBuffer: 64 << 20 })).stdout;
  }

  /** Repeats a kubectl command until it succeeds. */
  async waitFor(command: string): Promise<void> {
    await eventuallySucceeds(`kubectl ${command}`, () => this.kubectl(command), 180_000);
  }

  pids(): number[] {
    return withDescendants(this.#processes.map(({ pid }) => pid));
  }

  /** Throws if one of the processes has ended. */
  residentMebibytes(): number {
    return this.pids().reduce((sum, pid) => sum + residentMebibytes(pid), 0);
  }

  logs(): string {
    return this.#processes.map((server) => server.tail()).join('\n');
  }
}

/** Returns the programs of a built checkout. Default: this one. */
export const programsOf = (tree: string | undefined): Programs =>
  tree === undefined ? builtPrograms : programsIn(join(tree, 'dist'));

/** The built balsad as a server without the agent role: store, API, scheduler and controllers. */
export async function startBalsa(
  plane: ControlPlane,
  flags: readonly string[] = [],
  programs = builtPrograms,
): Promise<void> {
  const [node = '', ...args] = programs.balsad;
  await plane.start(node, [
    ...args,
    '--role=server',
    '--node-name=bench',
    `--node-ip=${nodeAddress}`,
    `--data-dir=${plane.directory}`,
    `--run-dir=${plane.directory}/run`,
    ...flags,
  ]);
}

/** Fetches both if they are not in the cache. */
export const kubernetesVersions = (): string =>
  `Kubernetes ${versionOf(programPath('kube-apiserver'))} on etcd ${versionOf(apiserverEtcd())}`;

type KubernetesFlags = Partial<Record<'etcd' | 'apiserver' | 'scheduler' | 'controllerManager', readonly string[]>>;

/** Writes the keys and the kubeconfig. `start` starts etcd and kube-apiserver, and does not wait for them. */
export function prepareApiserver(plane: ControlPlane, flags: KubernetesFlags = {}) {
  const ca = newCa('bench-ca');
  const serving = servingCertificate(ca, 'IP:127.0.0.1');
  const admin = clientCertificate(ca, 'admin', ['system:masters']);
  const caFile = plane.file('ca.crt', ca.cert);
  // For the certificates of simulated nodes.
  plane.file('ca.key', ca.key);
  const accountKey = plane.file('service-account.key', newKey());
  const user = { 'client-certificate-data': btoa(admin.cert), 'client-key-data': btoa(admin.key) };
  const kubeconfig = {
    apiVersion: 'v1',
    kind: 'Config',
    clusters: [{ name: 'bench', cluster: { server: apiUrl, 'certificate-authority-data': btoa(ca.cert) } }],
    users: [{ name: 'admin', user }],
    contexts: [{ name: 'bench', context: { cluster: 'bench', user: 'admin' } }],
    'current-context': 'bench',
  };
  writeFileSync(plane.kubeconfig, JSON.stringify(kubeconfig));

  const [etcd, apiserver] = [apiserverEtcd(), programPath('kube-apiserver')];
  const start = async (): Promise<void> => {
    await plane.start(etcd, [`--data-dir=${plane.directory}/etcd`, ...(flags.etcd ?? [])]);
    await plane.start(apiserver, [
      '--etcd-servers=http://127.0.0.1:2379',
      `--advertise-address=${nodeAddress}`,
      `--tls-cert-file=${plane.file('serving.crt', serving.cert)}`,
      `--tls-private-key-file=${plane.file('serving.key', serving.key)}`,
      `--client-ca-file=${caFile}`,
      `--service-account-key-file=${accountKey}`,
      `--service-account-signing-key-file=${accountKey}`,
      '--service-account-issuer=https://kubernetes.default.svc.cluster.local',
      '--service-cluster-ip-range=10.96.0.0/12',
      '--authorization-mode=Node,RBAC',
      ...(flags.apiserver ?? []),
    ]);
  };
  return { caFile, accountKey, start };
}

/** etcd, kube-apiserver, kube-controller-manager and kube-scheduler, with their default feature gates and limits but for `flags`. */
export async function startKubernetes(plane: ControlPlane, flags: KubernetesFlags = {}): Promise<void> {
  const { caFile, accountKey, start } = prepareApiserver(plane, flags);
  await start();
  await plane.waitFor('get --raw /readyz');
  const component = [`--kubeconfig=${plane.kubeconfig}`, '--secure-port=0', '--leader-elect=false'];
  await plane.start(programPath('kube-scheduler'), [...component, ...(flags.scheduler ?? [])]);
  await plane.start(programPath('kube-controller-manager'), [
    ...component,
    `--root-ca-file=${caFile}`,
    `--service-account-private-key-file=${accountKey}`,
    `--flex-volume-plugin-dir=${plane.directory}/flex`,
    ...(flags.controllerManager ?? []),
  ]);
}

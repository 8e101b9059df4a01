import { cpSync, existsSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { namespaces, nodes } from '../../../../daemon/apimachinery/types/resources.ts';
import { createHttpsClient, type HttpsClient } from '../../../../daemon/client/https-client.ts';
import { readKubeconfig } from '../../../../daemon/client/kubeconfig.ts';
import { eventuallySucceeds } from '../../../../daemon/lib/testing/eventually.ts';
import type { Scope } from '../../../bench/common/clean-up.ts';
import { type ServerProcess, startServer } from '../../../bench/common/processes.ts';
import { shieldSysctls, Testbed } from '../../../bench/common/testbed.ts';
import { createCgroupRoot } from '../../../bench/node/kubelet.ts';
import { outputOf, runCommand } from '../../../harness/commands.ts';
import { fetched } from '../../../harness/fetched-programs.ts';
import { isOnOwnHost } from '../../../harness/own-host.ts';
import { eventually, type TestNode } from '../../../harness/test-node.ts';
import { programOfAnyRelease } from '../../differential/programs.ts';
import { createOwnObjects, stageCharts, stageManifests } from './addons.ts';
import { startApi, startControllers } from './control-plane.ts';
import { leaderControllers, runControllers, type Server } from './controllers.ts';
import { newCredentials, writeCredentials } from './credentials.ts';
import { listFlag } from './flags.ts';
import * as k3s from './layout.ts';
import { provisionClaims } from './local-path.ts';
import { killNode, startAgent, startContainerd } from './node.ts';
import { markNode } from './node-marks.ts';

export const timeoutMs = 300_000;
const supervisor = join(import.meta.dirname, 'supervisor.ts');

export interface SourceOptions {
  /**
   * Laid over /var/lib/rancher/k3s: k3s's own `server/manifests/`, `server/static/charts/` and `agent/images/`.
   * With `server/manifests/local-storage.yaml`, the provisioner in that file makes the volumes.
   */
  readonly dataDir?: string;
  /** k3s's arguments, for the Node's annotation. `--disable` leaves out a manifest or ServiceLB; the others do nothing. */
  readonly nodeArgs?: readonly string[];
  readonly nodeName?: string;
  /** False leaves out containerd, the kubelet and kube-proxy. */
  readonly agent?: boolean;
}

/** A cluster of one node, from Kubernetes' own programs, with k3s's paths, ranges and objects. It takes the files of `onOwnHost`. */
export class SourceCluster {
  /** For other hosts beside this one. */
  readonly testbed: Testbed;
  readonly host: TestNode;
  readonly client: HttpsClient;
  readonly #options: SourceOptions;
  readonly #server: Server;
  #processes: ServerProcess[] = [];
  #stopReconciling: (() => Promise<void>) | undefined;

  constructor(scope: Scope, options: SourceOptions = {}) {
    if (!isOnOwnHost()) throw new Error("the source cluster would use this host's /var/lib/rancher: call enterOwnHost");
    this.#options = options;
    shieldSysctls(scope);
    createCgroupRoot(scope);
    this.testbed = new Testbed(scope);
    this.host = this.testbed.host(options.nodeName ?? 'old');
    const { name, directory, namespace } = this.host;
    writeCredentials(newCredentials([namespace.address]), 'server');
    const admin = readKubeconfig(k3s.directKubeconfig);
    this.client = createHttpsClient({ servers: [admin.server], tls: admin });
    this.#server = {
      name,
      directory,
      address: namespace.address,
      client: this.client,
      disabled: listFlag(options.nodeArgs ?? [], 'disable'),
      applied: new Map(),
      helm: (args) => this.helm(args),
      start: (program, command) => startServer(...namespace.enter(command), directory, program),
    };
    scope.teardown(async () => {
      await this.killAll();
      await this.client.close();
    });
  }

  async #run(program: string, args: readonly string[], input?: string): Promise<string> {
    const env = { ...process.env, HOME: this.host.directory, KUBECONFIG: k3s.directKubeconfig };
    const path = program === 'helm' ? join(fetched.helm(), program) : programOfAnyRelease(program);
    const command = this.host.namespace.enter([path, ...args]);
    return outputOf(`${program} ${args.join(' ')}`, await runCommand(...command, { input, env, timeout: timeoutMs }));
  }

  kubectl(args: readonly string[], input?: string): Promise<string> {
    return this.#run('kubectl', args, input);
  }

  helm(args: readonly string[]): Promise<string> {
    return this.#run('helm', args);
  }

  apply(manager: string, items: readonly object[]): Promise<string> {
    const flags = ['--server-side', '--force-conflicts', '--validate=false', `--field-manager=${manager}`];
    return this.kubectl(['apply', ...flags, '-f', '-'], JSON.stringify({ apiVersion: 'v1', kind: 'List', items }));
  }

  async #writeFiles(): Promise<void> {
    stageManifests(this.#server);
    await stageCharts(this.#server);
    if (this.#options.dataDir === undefined) return;
    cpSync(this.#options.dataDir, k3s.dataDir, { recursive: true, dereference: true });
    stageManifests(this.#server, k3s.manifestsDir);
  }

  /** Starts it, new or on the files that `killAll` has left. Resolves when the node is Ready and the HelmCharts are installed. */
  async start(): Promise<void> {
    const { agent = true, nodeArgs = [], dataDir } = this.#options;
    const isNew = !existsSync(k3s.manifestsDir);
    const server = this.#server;
    this.#processes = [...(await startApi(server)), await server.start('supervisor', ['node', supervisor])];
    if (isNew) await this.#writeFiles();
    if (agent) await startContainerd(this.host);
    // kube-controller-manager exits unless the API is healthy within 10 s.
    const isReady = async () =>
      (await this.client.get(namespaces, { name: 'default' })) && this.kubectl(['get', '--raw=/readyz']);
    await eventually('kube-apiserver is ready', isReady, timeoutMs, 500).catch((cause) => {
      throw new Error(this.#processes.map((each) => each.tail()).join('\n'), { cause });
    });
    if (isNew) await createOwnObjects(server);
    this.#processes.push(...(await startControllers(server)));
    if (agent) await startAgent(this.host, this.client);
    else if (isNew) {
      const metadata = { name: server.name, labels: { 'kubernetes.io/hostname': server.name } };
      await this.client.create(nodes, { metadata }, { fieldManager: 'k3s' });
    }
    await markNode(server, ['server', ...nodeArgs]);
    // A manifest or a chart fails until the CRDs of another are served.
    for (const controller of leaderControllers)
      await eventuallySucceeds(controller.name, () => controller(server), timeoutMs);
    const hasProvisioner = dataDir !== undefined && existsSync(join(dataDir, 'server/manifests/local-storage.yaml'));
    this.#stopReconciling = runControllers(server, [
      ...leaderControllers,
      ...(hasProvisioner ? [] : [provisionClaims]),
    ]);
  }

  /** As `k3s-killall.sh`. */
  async killAll(): Promise<void> {
    if (this.#processes.length === 0) return;
    await this.#stopReconciling?.();
    await Promise.all(this.#processes.splice(0).map((each) => each.stop()));
    await killNode(this.host);
  }

  /** As `k3s-uninstall.sh`, which runs `k3s-killall.sh` first. */
  async uninstall(): Promise<void> {
    await this.killAll();
    await killNode(this.host);
    for (const path of [k3s.configDir, k3s.runDir, k3s.dataDir, k3s.kubeletDir])
      rmSync(path, { recursive: true, force: true });
  }
}

import { cpSync, existsSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { namespaces } from '../../../daemon/apimachinery/types/resources.ts';
import { createHttpsClient, type HttpsClient } from '../../../daemon/client/https-client.ts';
import { readKubeconfig } from '../../../daemon/client/kubeconfig.ts';
import { errorMessage } from '../../../daemon/lib/errors.ts';
import type { Scope } from '../../bench/common/clean-up.ts';
import type { ServerProcess } from '../../bench/common/processes.ts';
import { shieldSysctls, Testbed } from '../../bench/common/testbed.ts';
import { createCgroupRoot } from '../../bench/node/kubelet.ts';
import { programPath } from '../../differential/programs.ts';
import { runCommand } from '../../harness/commands.ts';
import { isOnOwnHost } from '../../harness/own-host.ts';
import { eventually, type TestNode } from '../../harness/test-node.ts';
import { createOwnObjects, deployAddons, templateValues } from './addons.ts';
import { directKubeconfig, startApi, startControllers, writeCredentials } from './control-plane.ts';
import { reconcileHelmCharts } from './helm-charts.ts';
import * as k3s from './layout.ts';
import { provisionClaims } from './local-path.ts';
import { killNode, startAgent, startContainerd } from './node.ts';
import { reconcileLoadBalancers } from './service-lb.ts';

export const timeoutMs = 300_000;
const reconcileIntervalMs = 500;

const beside = (name: string): string => fileURLToPath(new URL(name, import.meta.url));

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
  readonly installedCharts = new Set<string>();
  readonly #options: SourceOptions;
  readonly #disabled: readonly string[];
  #processes: ServerProcess[] = [];
  #stopReconciling: (() => Promise<void>) | undefined;

  constructor(scope: Scope, options: SourceOptions = {}) {
    if (!isOnOwnHost()) throw new Error("the source cluster would use this host's /var/lib/rancher: call enterOwnHost");
    this.#options = options;
    this.#disabled = [...(options.nodeArgs ?? []).join(' ').matchAll(/--disable[= ](\S+)/g)].flatMap(([, names]) =>
      names.split(','),
    );
    shieldSysctls(scope);
    createCgroupRoot(scope);
    this.testbed = new Testbed(scope);
    this.host = this.testbed.host(options.nodeName ?? 'old');
    writeCredentials(this.host.namespace.address);
    const admin = readKubeconfig(directKubeconfig);
    this.client = createHttpsClient({ servers: [admin.server], tls: admin });
    scope.teardown(async () => {
      await this.killAll();
      await this.client.close();
    });
  }

  async #run(program: string, args: readonly string[], input?: string): Promise<string> {
    const env = { ...process.env, HOME: this.host.directory, KUBECONFIG: directKubeconfig };
    const command = this.host.namespace.enter([programPath(program), ...args]);
    const { code, stdout, stderr } = await runCommand(...command, { input, env, timeout: timeoutMs });
    if (code !== 0) throw new Error(`${program} ${args.join(' ')}: exit ${code}\n${stderr}`);
    return stdout;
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
    cpSync(beside('manifests'), k3s.manifestsDir, { recursive: true });
    mkdirSync(`${k3s.staticDir}/charts`, { recursive: true });
    const charts = readdirSync(beside('charts')).map((name) => beside(`charts/${name}`));
    await this.helm(['package', `--destination=${k3s.staticDir}/charts`, ...charts]);
    if (this.#options.dataDir) cpSync(this.#options.dataDir, k3s.dataDir, { recursive: true, dereference: true });
    for (const name of this.#disabled)
      for (const path of [name, `${name}.yaml`]) rmSync(join(k3s.manifestsDir, path), { recursive: true, force: true });
    for (const name of readdirSync(k3s.manifestsDir, { recursive: true, encoding: 'utf8' })) {
      if (!name.endsWith('.yaml')) continue;
      const path = join(k3s.manifestsDir, name);
      writeFileSync(
        path,
        readFileSync(path, 'utf8').replace(/%\{(\w+)\}%/g, (all, key) => templateValues[key] ?? all),
      );
    }
  }

  /** Starts it, new or on the files that `killAll` has left. Resolves when the node is Ready and the HelmCharts are installed. */
  async start(): Promise<void> {
    const { agent = true, nodeArgs = [] } = this.#options;
    const isNew = !existsSync(k3s.manifestsDir);
    this.#processes = await startApi(this.host);
    if (isNew) await this.#writeFiles();
    if (agent) await startContainerd(this.host);
    // kube-controller-manager exits unless the API is healthy within 10 s.
    const isReady = async () =>
      (await this.client.get(namespaces, { name: 'default' })) && this.kubectl(['get', '--raw=/readyz']);
    await eventually('kube-apiserver is ready', isReady, timeoutMs, 500).catch((cause) => {
      throw new Error(this.#processes.map((each) => each.tail()).join('\n'), { cause });
    });
    if (isNew) await createOwnObjects(this);
    this.#processes.push(...(await startControllers(this.host)));
    await Promise.all([agent && startAgent(this.host, this.client, ['server', ...nodeArgs]), isNew && this.#deploy()]);
    this.#reconcile();
  }

  async #deploy(): Promise<void> {
    await deployAddons(this);
    // A chart fails until the CRDs of another are served.
    await eventually('the HelmCharts are installed', async () => (await reconcileHelmCharts(this)) ?? true, timeoutMs);
  }

  /** Does the work of k3s's own controllers until `killAll`. */
  #reconcile(): void {
    const { dataDir } = this.#options;
    const hasProvisioner = dataDir !== undefined && existsSync(join(dataDir, 'server/manifests/local-storage.yaml'));
    const controllers = [
      reconcileHelmCharts,
      ...(this.#disabled.includes('servicelb') ? [] : [reconcileLoadBalancers]),
      ...(hasProvisioner ? [] : [provisionClaims]),
    ];
    let isStopped = false;
    const loops = controllers.map(async (controller) => {
      let lastError = '';
      while (!isStopped) {
        await controller(this).catch((error) => {
          if (errorMessage(error) !== lastError) console.error(`${controller.name}: ${errorMessage(error)}`);
          lastError = errorMessage(error);
        });
        await delay(reconcileIntervalMs);
      }
    });
    this.#stopReconciling = async () => {
      isStopped = true;
      await Promise.all(loops);
    };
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

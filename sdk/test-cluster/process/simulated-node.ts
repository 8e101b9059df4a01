import { join } from 'node:path';
import type { ApiServer } from '../../../daemon/api/api-server.ts';
import { servingLabel } from '../../../daemon/apimachinery/ingress-class.ts';
import { unitsOf } from '../../../daemon/apimachinery/quantity.ts';
import type { Node } from '../../../daemon/apimachinery/types/core-v1.ts';
import { nodes } from '../../../daemon/apimachinery/types/resources.ts';
import type { ApiClient } from '../../../daemon/client/api-client.ts';
import type { EventRecorder } from '../../../daemon/client/event-recorder.ts';
import type { Config } from '../../../daemon/config/config.ts';
import type { KubeletSettings } from '../../../daemon/config/kubelet-settings.ts';
import { silentConditions } from '../../../daemon/controllers/node/node-health.ts';
import { hollowHost } from '../../../daemon/kubelet/hollow/hollow-host.ts';
import { type Kubelet, startKubelet } from '../../../daemon/kubelet/kubelet.ts';
import type { Logger } from '../../../daemon/lib/logger.ts';
import { Mutex } from '../../../daemon/lib/mutex.ts';
import { runsHaproxy } from '../../../daemon/node/routes.ts';
import { leafRows } from '../../../daemon/pki/layout.ts';
import type { NodeOptions } from '../options.ts';
import { checkNodeSimulation } from '../simulations.ts';
import { annotationOf, readSimulation } from './annotation.ts';
import type { Ca } from './certificate.ts';
import { issueLeaf } from './pki.ts';
import { SimulatedRuntime } from './simulated-runtime.ts';

/** The services that the nodes of a cluster share. */
export interface Shared {
  readonly api: ApiServer;
  /** The administrator's. */
  readonly client: ApiClient;
  readonly events: EventRecorder;
  readonly ca: Ca;
  readonly config: Config;
  readonly settings: KubeletSettings;
  /** See `simulatedNetwork`. */
  readonly listeners: Set<string>;
  readonly logger: Logger;
}

const kubeletLeaf = leafRows.find(({ name }) => name === 'kubelet')!;

/** The real kubelet on a runtime that runs nothing. It is stopped while the Node's annotation says that it is down. */
export class SimulatedNode {
  readonly #options: Required<NodeOptions>;
  readonly #ip: string;
  readonly #shared: Shared;
  readonly #runtime: SimulatedRuntime;
  readonly #changes = new Mutex();
  #kubelet: Kubelet | undefined;
  #annotation = '';

  constructor(options: Required<NodeOptions>, ip: string, shared: Shared) {
    this.#options = options;
    this.#ip = ip;
    this.#shared = shared;
    const machine = {
      cpus: options.cpus,
      memoryBytes: unitsOf(options.memory),
      diskBytes: 2 ** 40,
      pids: 2 ** 22,
      hugepages: {},
    };
    this.#runtime = new SimulatedRuntime(machine, shared.events);
  }

  async start(): Promise<void> {
    const { name, labels } = this.#options;
    // As an administrator: a kubelet may not give its node labels such as roles.
    await this.#shared.client.create(nodes, { metadata: { name, labels: { ...labels } } } as Node);
    await this.#changes.run(() => this.#bringUp());
  }

  stop(): Promise<void> {
    return this.#changes.run(() => this.#stopKubelet());
  }

  follow(node: Node): void {
    this.#runtime.podCidr = node.spec?.podCIDR;
    if (annotationOf(node) === this.#annotation) return;
    this.#annotation = annotationOf(node);
    const { events, logger } = this.#shared;
    const simulation = readSimulation(node, checkNodeSimulation);
    if (typeof simulation === 'string') {
      events.event({ ...node, apiVersion: 'v1', kind: 'Node' }, 'Warning', 'InvalidSimulation', simulation);
      return;
    }
    this.#changes
      .run(() => (simulation.down ? this.#takeDown() : this.#bringUp()))
      .catch((err: unknown) => logger.error({ err, node: this.#options.name }, 'cannot simulate the node'));
  }

  async #bringUp(): Promise<void> {
    if (this.#kubelet !== undefined) return;
    const { api, ca, config, settings, listeners, logger } = this.#shared;
    const { name: nodeName, maxPods } = this.#options;
    const pair = issueLeaf(ca, kubeletLeaf, { ...config, nodeName, nodeIp: this.#ip });
    this.#kubelet = await startKubelet({
      client: api.clientFor({ name: `system:node:${nodeName}`, groups: ['system:nodes', 'system:authenticated'] }),
      nodeName,
      nodeIp: this.#ip,
      dataDir: join(config.dataDir, 'nodes', nodeName),
      host: { ...hollowHost(this.#runtime), bindSubPath: async (volume) => volume },
      simulation: this.#runtime,
      serving: { host: '127.0.0.1', port: 0, ...pair, clientCa: ca.cert },
      clusterDns: [config.clusterDns],
      clusterDomain: config.clusterDomain,
      resolvConf: '/dev/null',
      nodeLabels: { [servingLabel]: runsHaproxy(config) ? 'true' : null },
      // A simulated node's only component is this kubelet.
      componentReport: () => ({ total: 1, components: [] }),
      maxPods,
      settings,
      logger: logger.child({ node: nodeName }),
    });
    listeners.add(`${this.#ip}:${this.#kubelet.port}`);
  }

  async #stopKubelet(): Promise<void> {
    this.#shared.listeners.delete(`${this.#ip}:${this.#kubelet?.port}`);
    await this.#kubelet?.stop();
    this.#kubelet = undefined;
  }

  /** Writes at once what the node controller would after its grace period. */
  async #takeDown(): Promise<void> {
    await this.#stopKubelet();
    const { client } = this.#shared;
    const key = { name: this.#options.name };
    const conditions = silentConditions(await client.get(nodes, key), new Date());
    if (conditions !== undefined)
      await client.patch(nodes, key, { status: { conditions } }, { type: 'merge', subresource: 'status' });
  }
}

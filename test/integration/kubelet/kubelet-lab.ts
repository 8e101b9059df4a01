import { once } from 'node:events';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { request } from 'node:https';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Duplex } from 'node:stream';
import { text } from 'node:stream/consumers';
import { pod } from '../../../daemon/apimachinery/testing/objects.ts';
import type { Pod } from '../../../daemon/apimachinery/types/core-v1.ts';
import { events, pods } from '../../../daemon/apimachinery/types/resources.ts';
import { FakeClient } from '../../../daemon/client/testing/fake-client.ts';
import { configFromArguments } from '../../../daemon/config/config.ts';
import { unmountBelow } from '../../../daemon/host/mount-table.ts';
import { pauseImage } from '../../../daemon/kubelet/images/local-images.ts';
import type { Kubelet } from '../../../daemon/kubelet/kubelet.ts';
import { type Containerd, startContainerd } from '../../../daemon/kubelet/runtime/containerd/containerd.ts';
import { createLogger } from '../../../daemon/lib/logger.ts';
import { pollUntil } from '../../../daemon/lib/retry.ts';
import { eventually, slowness } from '../../../daemon/lib/testing/eventually.ts';
import { loadOrCreatePki, type Pki } from '../../../daemon/pki/pki.ts';
import { dockerSocket, OtherRuntime, otherRuntime } from '../../harness/other-runtime.ts';

const logger = createLogger('lab', process.env['BALSA_LOG_LEVEL'] ?? 'error');

/** Links and addresses, as the network role would configure them. */
const cniConfig = (dataDir: string): string =>
  JSON.stringify({
    cniVersion: '0.4.0',
    name: 'lab',
    plugins: [
      {
        type: 'ptp',
        ipam: {
          type: 'host-local',
          dataDir: join(dataDir, 'ipam'),
          ranges: [[{ subnet: '10.77.0.0/24' }]],
          routes: [{ dst: '0.0.0.0/0' }],
        },
      },
      { type: 'portmap', capabilities: { portMappings: true } },
    ],
  });

/** One kubelet with a runtime of its own against an API in memory. Works in network and mount namespaces of the test's own. */
export class KubeletLab {
  readonly client = new FakeClient();
  readonly dataDir = mkdtempSync(join(tmpdir(), 'balsa-kubelet-lab-'));
  readonly #runDir = mkdtempSync(join(tmpdir(), 'balsa-run-'));
  #pki: Pki | undefined;
  #containerd: Containerd | undefined;
  #other: OtherRuntime | undefined;
  #kubelet: Kubelet | undefined;

  get endpoint(): string {
    return (this.#other ?? this.#containerd)!.endpoint;
  }

  async start(): Promise<void> {
    await this.startRuntime();
    await this.startKubelet();
  }

  async startRuntime(): Promise<void> {
    const cniConfDir = join(this.dataDir, 'cni');
    mkdirSync(cniConfDir, { recursive: true });
    writeFileSync(join(cniConfDir, '10-lab.conflist'), cniConfig(this.dataDir));
    const cniBinDir = process.env['BALSA_CNI_BIN_DIR'] ?? '/usr/lib/cni';
    if (otherRuntime !== undefined) {
      this.#other ??= new OtherRuntime({ directory: this.#runDir, storageIn: this.dataDir, cniConfDir, cniBinDir });
      return this.#other.start();
    }
    this.#containerd = await startContainerd({
      dataDir: this.dataDir,
      runDir: this.#runDir,
      pauseImage,
      cniConfDir,
      cniBinDir,
      logger,
    });
  }

  /** Containers keep running. */
  async stopRuntime(): Promise<void> {
    await this.#containerd?.end();
    await this.#other?.kill();
  }

  /** The runtime's supervisor starts it again: Balsa's for containerd, and this for another. */
  async killRuntime(): Promise<void> {
    if (this.#other !== undefined) return this.#other.kill().then(() => this.startRuntime());
    process.kill(Number(readFileSync(join(this.#containerd!.socket, '../containerd.pid'), 'utf8')), 'SIGKILL');
  }

  async startKubelet(): Promise<void> {
    this.#pki ??= await loadOrCreatePki(
      configFromArguments(['--data-dir', this.dataDir, '--node-name', 'lab', '--node-ip', '127.0.0.1']),
    );
    // Imported late, so that the process that only enters the private network does not load it.
    const { startKubelet } = await import('../../../daemon/kubelet/kubelet.ts');
    const { linuxHost } = await import('../../../daemon/kubelet/host.ts');
    this.#kubelet = await startKubelet({
      client: this.client,
      nodeName: 'lab',
      nodeIp: '127.0.0.1',
      dataDir: this.dataDir,
      host: linuxHost(this.endpoint, dockerSocket),
      serving: {
        host: '127.0.0.1',
        port: 0,
        ...this.#pki.leaves.kubelet,
        clientCa: this.#pki.cas.ca.cert,
      },
      clusterDns: ['10.96.0.10'],
      clusterDomain: 'cluster.local',
      logger,
    });
  }

  async stopKubelet(): Promise<void> {
    await this.#kubelet?.stop();
    this.#kubelet = undefined;
  }

  /** Ends everything and removes what it left. */
  async destroy(): Promise<void> {
    await this.stopKubelet();
    await this.#containerd?.end({ removePods: true });
    await this.#other?.destroy();
    for (const directory of [this.dataDir, this.#runDir]) await unmountBelow(directory);
    for (const directory of [this.dataDir, this.#runDir])
      rmSync(directory, { recursive: true, force: true, maxRetries: 5, retryDelay: 100 });
  }

  create(name: string, container: object, spec: object = {}, metadata: object = {}): Promise<Pod> {
    const fields = {
      nodeName: 'lab',
      restartPolicy: 'Always',
      terminationGracePeriodSeconds: 5,
      image: 'balsa.local/demo:v1',
      container: {
        name: 'c',
        imagePullPolicy: 'IfNotPresent',
        terminationMessagePath: '/dev/termination-log',
        ...container,
      },
    };
    return this.client.create(pods, pod(name, { ...fields, ...spec }, metadata));
  }

  get(name: string): Promise<Pod> {
    return this.client.get(pods, { namespace: 'default', name });
  }

  async until(name: string, accept: (pod: Pod) => unknown, timeoutMs = 120_000 * slowness): Promise<Pod> {
    const pod = await pollUntil(() => this.get(name), {
      isDone: (one) => Boolean(accept(one)),
      intervalMs: 25,
      timeoutMs,
    });
    if (accept(pod)) return pod;
    throw new Error(`${name} stays ${JSON.stringify(pod.status)}\n${(await this.events(name)).join('\n')}`);
  }

  async delete(name: string, gracePeriodSeconds = 5): Promise<void> {
    await this.client.delete(pods, { namespace: 'default', name }, { gracePeriodSeconds });
    const isGone = async () => (await this.client.list(pods)).items.every(({ metadata }) => metadata?.name !== name);
    await eventually(`${name} is deleted`, isGone, 120_000, 25);
  }

  /** `Type Reason message` of the events about a pod. */
  async events(name: string): Promise<string[]> {
    const { items } = await this.client.list(events, { namespace: 'default' });
    return items
      .filter(({ involvedObject }) => involvedObject.name === name)
      .map(({ type, reason, message }) => `${type} ${reason} ${message}`);
  }

  #options(path: string): object {
    const client = this.#pki?.leaves['apiserver-kubelet-client'];
    return {
      host: '127.0.0.1',
      port: this.#kubelet?.port,
      path,
      cert: client?.cert,
      key: client?.key,
      ca: this.#pki?.cas.ca.cert,
      agent: false,
    };
  }

  /** A request to the kubelet's HTTPS API with the API server's certificate, or with none. */
  async fetch(path: string, anonymous = false, method = 'GET'): Promise<{ code: number; body: string }> {
    const sent = request({
      ...this.#options(path),
      method,
      ...(anonymous && { cert: undefined, key: undefined }),
    }).end();
    const [response] = await once(sent, 'response');
    return { code: response.statusCode, body: await text(response) };
  }

  /** Upgrades to a WebSocket and resolves to all bytes that come until the other side closes or `enough` says so. */
  webSocket(path: string, enough: (bytes: Buffer) => boolean): Promise<Buffer> {
    return new Promise((resolve, reject) => {
      const headers = {
        Connection: 'Upgrade',
        Upgrade: 'websocket',
        'Sec-WebSocket-Version': '13',
        'Sec-WebSocket-Key': Buffer.alloc(16, 1).toString('base64'),
        'Sec-WebSocket-Protocol': 'v4.channel.k8s.io',
        Origin: 'http://localhost',
      };
      const sent = request({ ...this.#options(path), headers });
      sent.on('upgrade', (_, socket: Duplex, head) => {
        let bytes = head;
        const take = (chunk: Buffer): void => {
          bytes = Buffer.concat([bytes, chunk]);
          if (!enough(bytes)) return;
          socket.destroy();
          resolve(bytes);
        };
        socket.on('data', take);
        socket.on('close', () => resolve(bytes));
        take(Buffer.alloc(0));
      });
      sent.on('response', (response) => reject(new Error(`not upgraded: ${response.statusCode}`)));
      sent.on('error', reject);
      sent.end();
    });
  }
}

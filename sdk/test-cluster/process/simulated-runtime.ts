import { appendFileSync } from 'node:fs';
import { parseDuration } from '../../../daemon/apimachinery/duration.ts';
import { milliOf, unitsOf } from '../../../daemon/apimachinery/quantity.ts';
import type { Pod } from '../../../daemon/apimachinery/types/core-v1.ts';
import type { EventRecorder } from '../../../daemon/client/event-recorder.ts';
import { labels } from '../../../daemon/host/container-labels.ts';
import { RuntimeError } from '../../../daemon/host/runtime-error.ts';
import { uidOf } from '../../../daemon/kubelet/container/labels.ts';
import { HollowRuntime } from '../../../daemon/kubelet/hollow/hollow-runtime.ts';
import { withDefaultTag } from '../../../daemon/kubelet/images/reference.ts';
import type { Machine } from '../../../daemon/kubelet/node/host-facts.ts';
import type { ContainerConfig, ExecResult, PodSandboxConfig } from '../../../daemon/kubelet/runtime/runtime.ts';
import type { NodeUsage } from '../../../daemon/kubelet/server/node-usage.ts';
import type { Simulation } from '../../../daemon/kubelet/simulation.ts';
import { nthAddress } from '../../../daemon/lib/ip.ts';
import { ContainerState, ContainerStats, PodSandboxState } from '../../../proto/generated/cri/runtime/v1/api.ts';
import type { PodSimulation } from '../simulations.ts';
import { annotationOf } from './annotation.ts';
import { type Behaviours, behavioursOf, podToRun } from './simulated-pod.ts';

/** The resources that an idle node uses besides its containers. */
const system = { cores: 0.05, bytes: 256 * 2 ** 20 };
/** The number of addresses of a /24, without the network's, the gateway's and the broadcast address. */
const podAddresses = 253;

/** A container that runs. */
interface Process {
  readonly uid: string;
  readonly name: string;
  behaviour: PodSimulation;
  exitTimer?: NodeJS.Timeout | undefined;
  cpuSeconds: number;
}

const coresOf = ({ behaviour }: Process): number => milliOf(String(behaviour.cpu ?? '1m')) / 1000;
const bytesOf = ({ behaviour }: Process): number => unitsOf(String(behaviour.memory ?? '10Mi'));

/** A hollow runtime whose containers do what their pod's annotation says: write logs, use CPU and memory, and exit. */
export class SimulatedRuntime extends HollowRuntime implements Simulation {
  readonly machine: Machine;
  /** As the Node has it. */
  podCidr: string | undefined;
  readonly #events: EventRecorder;
  /** By uid. */
  readonly #pods = new Map<string, { readonly pod: Pod; readonly behaviours: Behaviours }>();
  /** By container id. */
  readonly #processes = new Map<string, Process>();
  #onExit = (): void => {};
  #isExitPending = false;
  #addressesGiven = 0;
  #cpuSeconds = 0;
  #countedAt = Date.now();

  constructor(machine: Machine, events: EventRecorder) {
    super();
    this.machine = machine;
    this.#events = events;
  }

  podToRun(pod: Pod): Pod {
    const uid = uidOf(pod);
    const before = this.#pods.get(uid);
    const isChanged = before === undefined || annotationOf(before.pod) !== annotationOf(pod);
    const behaviours = isChanged ? behavioursOf(pod) : before.behaviours;
    this.#pods.set(uid, { pod, behaviours });
    if (isChanged && typeof behaviours === 'string')
      this.#events.event({ ...pod, apiVersion: 'v1', kind: 'Pod' }, 'Warning', 'InvalidSimulation', behaviours);
    if (isChanged) for (const [id, process] of this.#processes) if (process.uid === uid) this.#behave(id, process);
    return podToRun(pod, behaviours);
  }

  forget(uid: string): void {
    this.#pods.delete(uid);
  }

  onExit(listener: () => void): void {
    this.#onExit = listener;
  }

  usage(): NodeUsage {
    this.#countCpu();
    const bytes = [...this.#processes.values()].reduce((sum, process) => sum + bytesOf(process), system.bytes);
    return {
      cpuSeconds: this.#cpuSeconds,
      usedBytes: bytes,
      workingSetBytes: bytes,
      rssBytes: bytes,
      availableBytes: Math.max(0, this.machine.memoryBytes - bytes),
      pageFaults: 0,
      majorPageFaults: 0,
      processes: this.#processes.size,
      maxProcesses: this.machine.pids,
      interfaces: [],
    };
  }

  #countCpu(): void {
    const now = Date.now();
    const seconds = Math.max(0, now - this.#countedAt) / 1000;
    this.#countedAt = now;
    this.#cpuSeconds += system.cores * seconds;
    for (const process of this.#processes.values()) {
      const used = coresOf(process) * seconds;
      process.cpuSeconds += used;
      this.#cpuSeconds += used;
    }
  }

  /** Has a running container do what the annotation says now. */
  #behave(id: string, process: Process): void {
    const behaviours = this.#pods.get(process.uid)?.behaviours;
    if (typeof behaviours === 'string') return;
    this.#countCpu();
    const behaviour = behaviours?.get(process.name) ?? {};
    const { logPath, startedAt } = this.containers.get(id)!.status;
    const { output, exitCode, oomKilled, after = '0s' } = behaviour;
    const isNew = output !== undefined && output !== process.behaviour.output;
    process.behaviour = behaviour;
    const lines = isNew ? output.replace(/\n$/, '').split('\n') : [];
    appendFileSync(logPath, lines.map((line) => `${new Date().toISOString()} stdout F ${line}\n`).join(''));
    clearTimeout(process.exitTimer);
    if (exitCode === undefined) return;
    const exit = (): void => this.exit(id, exitCode, oomKilled ? 'OOMKilled' : undefined);
    const leftMs = Number(startedAt / 1_000_000n) + (parseDuration(String(after)) ?? 0) - Date.now();
    if (leftMs > 0) process.exitTimer = setTimeout(exit, leftMs);
    else exit();
  }

  override exit(id: string, exitCode: number, reason?: string): void {
    super.exit(id, exitCode, reason);
    this.#countCpu();
    clearTimeout(this.#processes.get(id)?.exitTimer);
    if (!this.#processes.delete(id) || this.#isExitPending) return;
    this.#isExitPending = true;
    setImmediate(() => {
      this.#isExitPending = false;
      this.#onExit();
    });
  }

  protected override record(): void {}

  /** In turn, so that an address is not used again soon. */
  protected override nextPodIp(): string {
    if (this.podCidr === undefined) throw new RuntimeError('Unknown', 'the node has no pod CIDR');
    const ready = [...this.sandboxes.values()].filter(({ status }) => status.state === PodSandboxState.SANDBOX_READY);
    const taken = new Set(ready.map(({ status }) => status.network?.ip));
    for (let tries = 0; tries < podAddresses; tries++) {
      const ip = nthAddress(this.podCidr, 2 + (this.#addressesGiven++ % podAddresses));
      if (!taken.has(ip)) return ip;
    }
    throw new RuntimeError('Unknown', `no IP addresses available in ${this.podCidr}`);
  }

  override async pullImage(image: string, _auth?: unknown, sandbox?: PodSandboxConfig): Promise<string> {
    const { pod, behaviours } = this.#pods.get(sandbox?.metadata?.uid ?? '') ?? {};
    for (const container of [...(pod?.spec.initContainers ?? []), ...(pod?.spec.containers ?? [])]) {
      const error = typeof behaviours === 'object' ? behaviours.get(container.name)?.pullError : undefined;
      if (error !== undefined && withDefaultTag(container.image ?? '') === image)
        throw new RuntimeError('Unknown', error);
    }
    return super.pullImage(image);
  }

  override async createContainer(
    sandboxId: string,
    config: ContainerConfig,
    sandbox: PodSandboxConfig,
  ): Promise<string> {
    const behaviours = this.#pods.get(config.labels[labels.podUid] ?? '')?.behaviours;
    if (typeof behaviours === 'string') throw new RuntimeError('InvalidArgument', behaviours);
    return super.createContainer(sandboxId, config, sandbox);
  }

  override async startContainer(id: string): Promise<void> {
    await super.startContainer(id);
    const { labels: given, metadata } = this.containers.get(id)!.config;
    this.#countCpu();
    const process = { uid: given[labels.podUid] ?? '', name: metadata?.name ?? '', behaviour: {}, cpuSeconds: 0 };
    this.#processes.set(id, process);
    this.#behave(id, process);
  }

  /** As a program that ends on SIGTERM, unless it hangs. */
  override async stopContainer(id: string): Promise<void> {
    if (this.containers.get(id)?.status.state !== ContainerState.CONTAINER_RUNNING) return;
    const { live, exitCode, running } = this.#processes.get(id)?.behaviour ?? {};
    this.exit(id, live === false ? 137 : exitCode !== undefined || running ? 143 : 0);
  }

  /** Only the probes that are to fail are left to run. */
  override async execSync(id: string): Promise<ExecResult> {
    const output = this.#processes.get(id)?.behaviour.output ?? 'simulated failure';
    return { exitCode: 1, stdout: Buffer.from(output), stderr: Buffer.alloc(0) };
  }

  override async listContainerStats(): Promise<ContainerStats[]> {
    this.#countCpu();
    const timestamp = BigInt(this.#countedAt) * 1_000_000n;
    return [...this.#processes].map(([id, process]) => {
      const { metadata, labels } = this.containers.get(id)!.status;
      return ContainerStats.fromPartial({
        attributes: { id, metadata, labels },
        cpu: { timestamp, usageCoreNanoSeconds: { value: BigInt(Math.round(process.cpuSeconds * 1e9)) } },
        memory: { timestamp, workingSetBytes: { value: BigInt(bytesOf(process)) } },
      });
    });
  }
}

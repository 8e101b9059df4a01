import type { FillingDisk } from '../../apimachinery/balsa/low-space.ts';
import { shutdownMessage } from '../../node-loss/rules/node-loss.ts';
import type { ContainerRuntime } from '../runtime/runtime.ts';
import { runtimeProblem } from '../runtime/runtime-check.ts';
import type { PressureCauses, Pressures } from './node-status.ts';

/** Without a list from the runtime for this long, what pods do is not known. */
const listTooOldMs = 180_000;

/** Whether this node can run pods: the runtime, its network, and pressure on memory, disk and process ids. */
export class NodeHealth {
  readonly #runtime: ContainerRuntime;
  readonly #socket: string;
  readonly #listAge: () => number;
  readonly #startError: unknown;
  pressures: Pressures = { memory: false, disk: false, pid: false };
  readonly pressureCauses: PressureCauses = {};
  /** The node's own disks that are close to an eviction threshold. */
  fillingDisks: readonly FillingDisk[] = [];
  /** Why pods cannot have a network; undefined when they can. */
  networkProblem: string | undefined = 'not yet known';
  /** Whether the runtime answered when it was last asked. */
  runtimeAnswers = false;
  /** Why it did not. */
  runtimeProblem = 'container runtime is down';
  isShuttingDown = false;
  /** The last step of a shutdown: no pod is reported as Ready. */
  isOutOfService = false;
  hostProblems: readonly string[] = [];
  onNetworkReady: () => void = () => {};

  /** `startError`: of a kubelet that waits for its runtime. Its node stays NotReady until the kubelet has started again. */
  constructor(runtime: ContainerRuntime, socket: string, listAge: () => number, startError?: unknown) {
    this.#runtime = runtime;
    this.#socket = socket;
    this.#listAge = listAge;
    this.#startError = startError;
  }

  /** Asks the runtime. Resolves to the message of a Ready condition that is False, or to undefined. */
  async check(): Promise<string | undefined> {
    const problems: string[] = this.isShuttingDown ? [shutdownMessage] : [];
    problems.push(...this.hostProblems);
    try {
      const conditions = await this.#runtime.status();
      if (this.#startError !== undefined) throw this.#startError;
      this.runtimeAnswers = true;
      const find = (type: string) => conditions.find((condition) => condition.type === type);
      const ready = find('RuntimeReady');
      if (ready?.status !== true)
        problems.push(
          `container runtime not ready: RuntimeReady=${ready?.status ?? false} reason:${ready?.reason ?? ''} message:${ready?.message ?? ''}`,
        );
      const network = find('NetworkReady');
      const before = this.networkProblem;
      this.networkProblem =
        network?.status === true
          ? undefined
          : `container runtime network not ready: NetworkReady=${network?.status ?? false} reason:${network?.reason ?? ''} message:${network?.message ?? ''}`;
      if (this.networkProblem !== undefined) problems.push(this.networkProblem);
      else if (before !== undefined) this.onNetworkReady();
    } catch (error) {
      this.runtimeAnswers = false;
      const { found, advice } = runtimeProblem(this.#socket, error);
      // If the host lacks something, such as Docker, that is reported as the cause instead of the runtime's error.
      this.runtimeProblem = `container runtime is down${this.hostProblems.length > 0 ? '' : `: ${found} -> ${advice}`}`;
      problems.push(this.runtimeProblem);
    }
    const age = this.#listAge();
    if (age > listTooOldMs)
      problems.push(`PLEG is not healthy: pleg was last seen active ${Math.round(age / 1000)}s ago; threshold is 3m0s`);
    if (problems.length === 0) return undefined;
    return problems.length === 1 ? problems[0] : `[${problems.join(', ')}]`;
  }
}

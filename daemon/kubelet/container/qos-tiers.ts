import type { Pod } from '../../apimachinery/types/core-v1.ts';
import { type QosClass, qosTiers, tierName } from '../../host/cgroup-names.ts';
import { errorMessage } from '../../lib/errors.ts';
import type { KubeletEvents } from '../events.ts';
import type { CgroupResources } from './cgroup-settings.ts';
import type { Cgroups } from './cgroups.ts';
import { qosClass } from './qos.ts';
import { cpuShare, milliCpuRequest } from './resources.ts';

/** The total resources of all pods: a CPU share, and limits (0: unlimited). */
export interface PodsBudget {
  readonly milliCpus: number;
  readonly memoryBytes: number;
  readonly pids: number;
}

/**
 * The cgroups that the pods of each QoS class are in. When the CPU is short, all best-effort pods together get what a single one
 * would, and the burstable ones what they have asked for. The outermost, `kubepods`, keeps pods from what is reserved.
 */
export class QosTiers {
  readonly #budget: PodsBudget;
  readonly #cgroups: Cgroups;
  readonly #events: KubeletEvents;
  readonly #written = new Map<string, number>();
  #isEnforced: boolean;

  constructor(budget: PodsBudget, cgroups: Cgroups, events: KubeletEvents) {
    this.#budget = budget;
    this.#cgroups = cgroups;
    this.#events = events;
    this.#isEnforced = budget.memoryBytes === 0 && budget.pids === 0;
  }

  /** `pods`: those of this node that have not ended; not known yet when the kubelet starts, which must make these before any pod's. */
  async update(pods?: readonly Pod[]): Promise<void> {
    const all = this.#budget.milliCpus;
    const burstable = pods?.filter((pod) => qosClass(pod) === 'Burstable').map(milliCpuRequest);
    const milliCpus = {
      Guaranteed: all,
      Burstable: burstable?.reduce((sum, one) => sum + one, 0) ?? all,
      BestEffort: 0,
    };
    for (const qos of qosTiers) {
      if (this.#written.get(qos) === milliCpus[qos]) continue;
      await this.#cgroups.set(tierName(qos), this.#resources(qos, milliCpus[qos]));
      this.#written.set(qos, milliCpus[qos]);
    }
    if (!this.#isEnforced) await this.#enforce();
  }

  #resources(qos: QosClass, milliCpus: number): CgroupResources {
    if (qos !== 'Guaranteed') return cpuShare(milliCpus);
    const { memoryBytes, pids } = this.#budget;
    return { ...cpuShare(milliCpus), memoryLimitInBytes: BigInt(memoryBytes), pidsLimit: BigInt(pids) };
  }

  /** cgroup v1 refuses a memory limit below what pods use; it is tried again until eviction has freed memory. */
  async #enforce(): Promise<void> {
    try {
      const resources = this.#resources('Guaranteed', this.#budget.milliCpus);
      await this.#cgroups.set(tierName('Guaranteed'), resources, { strict: true });
      this.#isEnforced = true;
    } catch (error) {
      const message = `Failed to update Node Allocatable Limits: ${errorMessage(error)}`;
      this.#events.node('Warning', 'FailedNodeAllocatableEnforcement', message);
    }
  }
}

import type { Pod } from '../../apimachinery/types/core-v1.ts';
import { type Cgroups, qosTiers, tierName } from './cgroups.ts';
import { qosClass } from './qos.ts';
import { cpuShare, milliCpuRequest } from './resources.ts';

/**
 * The cgroups that the pods of each QoS class are in. When the CPU is short, all best-effort pods together get what a single one
 * would, and the burstable ones what they have asked for.
 */
export class QosTiers {
  readonly #cpus: number;
  readonly #cgroups: Cgroups;
  readonly #written = new Map<string, number>();

  constructor(cpus: number, cgroups: Cgroups) {
    this.#cpus = cpus;
    this.#cgroups = cgroups;
  }

  /** `pods`: those of this node that have not ended; not known yet when the kubelet starts, which must make these before any pod's. */
  async update(pods?: readonly Pod[]): Promise<void> {
    const all = this.#cpus * 1000;
    const burstable = pods?.filter((pod) => qosClass(pod) === 'Burstable').map(milliCpuRequest);
    const milliCpus = {
      Guaranteed: all,
      Burstable: burstable?.reduce((sum, one) => sum + one, 0) ?? all,
      BestEffort: 0,
    };
    for (const qos of qosTiers) {
      if (this.#written.get(qos) === milliCpus[qos]) continue;
      await this.#cgroups.set(tierName(qos), cpuShare(milliCpus[qos]));
      this.#written.set(qos, milliCpus[qos]);
    }
  }
}

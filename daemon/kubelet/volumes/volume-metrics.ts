import { Counter, Gauge, Histogram, type Registry } from 'prom-client';
import { VolumePending } from './plugin.ts';

const buckets = [0.1, 0.25, 0.5, 1, 2.5, 5, 10, 15, 25, 50, 120, 300, 600];

/** `storage_operation_*` and `volume_manager_total_volumes`. */
export class VolumeMetrics {
  readonly #duration: Histogram;
  readonly #errors: Counter;
  readonly #total: Gauge;
  /** By the pod's uid, then by the volume's name in the pod. */
  readonly #volumes = new Map<string, Map<string, { readonly plugin: string; isMounted: boolean }>>();

  constructor(registers: Registry[] = []) {
    const labelNames = ['operation_name', 'volume_plugin'];
    this.#duration = new Histogram({
      name: 'storage_operation_duration_seconds',
      help: 'Seconds to mount, refresh or unmount a volume.',
      labelNames: [...labelNames, 'status'],
      buckets,
      registers,
    });
    this.#errors = new Counter({
      name: 'storage_operation_errors_total',
      help: 'Volume operations that failed.',
      labelNames,
      registers,
    });
    this.#total = new Gauge({
      name: 'volume_manager_total_volumes',
      help: 'Volumes that pods ask for, and that are mounted.',
      labelNames: ['plugin_name', 'state'],
      registers,
      collect: () => this.#count(),
    });
  }

  async mount<T>(plugin: string, podUid: string, name: string, setUp: () => Promise<T>): Promise<T> {
    const ofPod = this.#volumes.get(podUid) ?? new Map();
    const volume = ofPod.get(name) ?? { plugin, isMounted: false };
    this.#volumes.set(podUid, ofPod.set(name, volume));
    const mounted = await this.#measure('volume_mount', plugin, setUp);
    volume.isMounted = true;
    return mounted;
  }

  unmount(plugin: string, tearDown: () => Promise<void>): Promise<void> {
    return this.#measure('volume_unmount', plugin, tearDown);
  }

  removePod(uid: string): void {
    this.#volumes.delete(uid);
  }

  #count(): void {
    this.#total.reset();
    for (const ofPod of this.#volumes.values())
      for (const { plugin, isMounted } of ofPod.values()) {
        this.#total.inc({ plugin_name: plugin, state: 'desired_state_of_world' });
        this.#total.inc({ plugin_name: plugin, state: 'actual_state_of_world' }, Number(isMounted));
      }
  }

  async #measure<T>(operation: string, plugin: string, run: () => Promise<T>): Promise<T> {
    const labels = { operation_name: operation, volume_plugin: plugin };
    const end = this.#duration.startTimer({ ...labels });
    // A rate needs the zero before the first error.
    this.#errors.inc(labels, 0);
    try {
      const result = await run();
      end({ status: 'success' });
      return result;
    } catch (error) {
      if (error instanceof VolumePending) throw error;
      end({ status: 'fail-unknown' });
      this.#errors.inc(labels);
      throw error;
    }
  }
}

// All that a node without replicated volumes loads of this folder.
import type { Node } from '../../../apimachinery/types/core-v1.ts';
import { replicatedVolumesAnnotation } from '../rules/record.ts';
import type { ReplicationOptions } from './node-context.ts';
import type { ReplicatedVolumes } from './replicated-volumes.ts';

export class ReplicationOnDemand {
  readonly #options: () => ReplicationOptions;
  #volumes: ReplicatedVolumes | undefined;
  #isStopped = false;

  constructor(options: () => ReplicationOptions) {
    this.#options = options;
  }

  async load(): Promise<ReplicatedVolumes> {
    const { ReplicatedVolumes } = await import('./replicated-volumes.ts');
    if (this.#isStopped) throw new Error('the kubelet is stopping');
    this.#volumes ??= new ReplicatedVolumes(this.#options());
    return this.#volumes;
  }

  async followVolumesOf({ metadata }: Node): Promise<void> {
    const names = metadata.annotations?.[replicatedVolumesAnnotation]?.split(',') ?? [];
    for (const name of names.filter(Boolean)) (await this.load()).follow(name);
  }

  /** `reference` names a watched object that has changed, such as "persistentvolumes pvc-1". */
  onChange(reference: string): void {
    const [resource, name = ''] = reference.split(' ');
    if (resource === 'persistentvolumes') this.#volumes?.wake(name);
  }

  async waitForOtherCopies(onWaiting: (status: string) => void): Promise<void> {
    await this.#volumes?.waitForOtherCopies(onWaiting);
  }

  async leaveForShutdown(): Promise<void> {
    await this.#volumes?.leaveForShutdown();
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    await this.#volumes?.stop();
  }
}

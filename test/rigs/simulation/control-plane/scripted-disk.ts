import { existsSync, mkdirSync, readdirSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { pino } from 'pino';
import type { PersistentVolume, Pod } from '../../../../daemon/apimachinery/types/core-v1.ts';
import { persistentvolumes, pods } from '../../../../daemon/apimachinery/types/resources.ts';
import type { ApiClient } from '../../../../daemon/client/api-client.ts';
import { LocalPathGuard } from '../../../../daemon/volumes/directories/node/guard.ts';
import { identitiesName } from '../../../../daemon/volumes/directories/node/identity.ts';
import { LocalPathVolumes } from '../../../../daemon/volumes/directories/node/reclaim.ts';
import {
  directoryOf,
  directoryRemoved,
  hasDeleteRequest,
  localPathRootAnnotation,
} from '../../../../daemon/volumes/directories/rules/volume.ts';
import { trashName } from '../../../../daemon/volumes/trash/rules/trash.ts';
import { type ClusterState, volumesOf } from './cluster-state.ts';

type OnBroken = (invariant: string, volume: string) => void;

const namesIn = (directory: string): string[] => (existsSync(directory) ? readdirSync(directory) : []);

/** One node's disk, under the kubelet's own code for local-path volumes. Each pod writes a file into its volumes. */
export class ScriptedDisk {
  /** What the kubelet puts on its Node. */
  readonly annotations: Readonly<Record<string, string>>;
  readonly #state: ClusterState;
  readonly #onBroken: OnBroken;
  readonly #guard: LocalPathGuard;
  readonly #volumes: LocalPathVolumes;
  readonly #mounted: string;
  readonly #unmounted: string;
  /** The file in each volume that a pod has used, by the volume's name. */
  readonly #files = new Map<string, string>();

  constructor(nodeName: string, parent: string, client: ApiClient, state: ClusterState, onBroken: OnBroken) {
    const [dataDir, mounted, unmounted] = ['data', 'disk', 'away'].map((name) => join(parent, nodeName, name));
    mkdirSync(dataDir!, { recursive: true });
    [this.#state, this.#onBroken, this.#mounted, this.#unmounted] = [state, onBroken, mounted!, unmounted!];
    this.annotations = { [localPathRootAnnotation]: mounted! };
    const options = { client, nodeName, dataDir: dataDir!, logger: pino({ level: 'silent' }) };
    const uses = (pod: Pod, directory: string): boolean =>
      pod.status?.phase === 'Running' && volumesOf(pod, state).some((volume) => directoryOf(volume) === directory);
    this.#guard = new LocalPathGuard(options);
    this.#volumes = new LocalPathVolumes({
      ...options,
      userOf: (directory) => state.list(pods).find((pod) => uses(pod, directory))?.metadata.name,
    });
  }

  /** Returns whether the kubelet lets the pod start. */
  async admit(pod: Pod): Promise<boolean> {
    for (const volume of volumesOf(pod, this.#state).filter(directoryOf)) {
      const isAdmitted = await this.#guard
        .admit(volume, pod)
        .then((verify) => verify?.())
        .then(
          () => true,
          (error: Error) => (error instanceof TypeError ? Promise.reject(error) : false),
        );
      if (!isAdmitted) return false;
      const [name, file] = [volume.metadata.name!, join(directoryOf(volume)!, 'rows')];
      if (this.#files.has(name) && !existsSync(file)) this.#onBroken('a volume is made once', name);
      writeFileSync(file, '');
      this.#files.set(name, file);
    }
    return true;
  }

  /** The kubelet's periodic tasks. */
  async keepHouse(): Promise<void> {
    await this.#volumes.reclaim();
    await this.#guard.checkAll();
    for (const [name, file] of this.#files) {
      const hasBeen = (is: (volume: PersistentVolume) => boolean): boolean =>
        this.#state
          .writes(persistentvolumes, Infinity)
          .some(({ object }) => object.metadata.name === name && is(object));
      const exists = [file, file.replace(this.#mounted, this.#unmounted)].some(existsSync);
      if (!exists && !hasBeen(hasDeleteRequest)) this.#onBroken('a volume goes only by an order', name);
      if (exists && hasBeen(({ status }) => status?.reason === directoryRemoved))
        this.#onBroken('a volume that is reported removed is gone', name);
    }
  }

  /** As after a boot without the disk. */
  unmount(): void {
    if (existsSync(this.#mounted) && !existsSync(this.#unmounted)) renameSync(this.#mounted, this.#unmounted);
  }

  /** Moves over what has been made below the mount point meanwhile, as an administrator would. */
  mount(): void {
    if (!existsSync(this.#unmounted)) return;
    for (const [name, file] of this.#files) {
      if (!existsSync(dirname(file)) || !existsSync(file.replace(this.#mounted, this.#unmounted))) continue;
      this.#onBroken('a volume is made once', name);
      rmSync(dirname(file), { recursive: true });
    }
    const shared = [identitiesName, trashName];
    for (const below of [...shared, ''])
      for (const name of namesIn(join(this.#mounted, below)).filter((one) => !shared.includes(one))) {
        mkdirSync(join(this.#unmounted, below), { recursive: true });
        renameSync(join(this.#mounted, below, name), join(this.#unmounted, below, name));
      }
    rmSync(this.#mounted, { recursive: true, force: true });
    renameSync(this.#unmounted, this.#mounted);
  }
}

import { basename, dirname } from 'node:path';
import { namesIn } from '../../host/files.ts';
import { type KubeletPaths, podsDirectory } from '../paths.ts';

/**
 * Keeps a second pod from mounting a ReadWriteOncePod volume. The scheduler alone cannot: it does not check a pod that
 * is created with `nodeName`, and does not see a force-deleted pod that still runs.
 */
export class SingleWriters {
  readonly #paths: KubeletPaths;
  /** The pod's uid, by the name of the PersistentVolume. */
  readonly #writers = new Map<string, string>();

  constructor(paths: KubeletPaths) {
    this.#paths = paths;
  }

  /**
   * Reserves the volume for the pod `uid`, or throws if another pod uses it. A pod that already uses the volume keeps
   * it. `directoryOf` returns the volume's directory for a given pod.
   */
  async acquire(volume: string, uid: string, isRunning: boolean, directoryOf: (uid: string) => string): Promise<void> {
    if (this.#writers.get(volume) === uid) return;
    // After a restart of the kubelet, only the pods' directories on disk show which pods use the volume.
    const users = isRunning ? [uid] : await this.#podsWith(directoryOf);
    if (!users.includes(uid) && (users.length > 0 || (this.#writers.get(volume) ?? uid) !== uid))
      throw new Error('volume uses the ReadWriteOncePod access mode and is already in use by another pod');
    this.#writers.set(volume, uid);
  }

  release(uid: string): void {
    for (const [volume, writer] of this.#writers) if (writer === uid) this.#writers.delete(volume);
  }

  async #podsWith(directoryOf: (uid: string) => string): Promise<string[]> {
    const users: string[] = [];
    // The parent directory is listed, because a call on the volume itself may hang.
    for (const uid of await namesIn(podsDirectory(this.#paths)))
      if ((await namesIn(dirname(directoryOf(uid)))).includes(basename(directoryOf(uid)))) users.push(uid);
    return users;
  }
}

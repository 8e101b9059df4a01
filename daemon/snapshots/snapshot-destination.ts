// Where a server writes its scheduled snapshots, and whether it encrypts them.
//
// A snapshot in the data directory lies beside the keys that it holds, so it is plain. One that leaves the data
// directory is encrypted. Without a password it stays in the data directory instead.
import { existsSync, realpathSync, statSync } from 'node:fs';
import { join, resolve } from 'node:path';
import type { ConfigMap } from '../apimachinery/types/core-v1.ts';
import type { Config } from '../config/options.ts';
import { opensWith } from './encrypted-snapshot.ts';
import type { SnapshotOrigin } from './label.ts';
import { isTakenBy, scheduleOf } from './schedule-config.ts';
import { byAge, newestSnapshot, snapshotsIn } from './snapshot-directory.ts';
import { passwordAdvice, type SnapshotPassword, snapshotPasswordsOf } from './snapshot-password.ts';

export const defaultSnapshotDirectory = (dataDir: string): string => join(dataDir, 'snapshots');

export interface Destination {
  readonly directory: string;
  /** Undefined if the snapshots there are plain. */
  readonly password?: SnapshotPassword;
  /** This server's newest snapshot there does not open with the password, which may be the only one that the owner keeps. */
  readonly needsNewSnapshot?: boolean;
  /** Plain snapshots leave the data directory. */
  readonly isExposed?: boolean;
  /** Why the schedule's own directory is not used. */
  readonly refusal?: string;
}

const isBelow = (path: string, directory: string): boolean => `${path}/`.startsWith(join(directory, '/'));

/** A link or a mount in the data directory leads out of it too. */
export function leavesDataDirectory(directory: string, dataDir: string): boolean {
  if (!existsSync(directory)) return !isBelow(resolve(directory), resolve(dataDir));
  return !isBelow(realpathSync(directory), realpathSync(dataDir)) || statSync(directory).dev !== statSync(dataDir).dev;
}

export const lacksPasswordFor = (place: string): string =>
  `snapshots in ${place} must be encrypted, and the cluster has no password for them: ${passwordAdvice}`;

export class SnapshotDestinations {
  readonly #config: Config;
  readonly #now: () => Date;
  /** Saves each poll from reading the snapshots again. */
  #last: { readonly inputs: string; readonly destination: Destination } | undefined;

  constructor(config: Config, now: () => Date) {
    this.#config = config;
    this.#now = now;
  }

  async of(configMap: ConfigMap | undefined): Promise<Destination> {
    const { dataDir } = this.#config;
    const directory = scheduleOf(configMap).directory || defaultSnapshotDirectory(dataDir);
    if (configMap === undefined || !leavesDataDirectory(directory, dataDir)) return { directory };

    const [password] = snapshotPasswordsOf(this.#config);
    const inputs = JSON.stringify([directory, configMap.metadata.uid, password, snapshotsIn(directory)]);
    if (this.#last?.inputs !== inputs)
      this.#last = { inputs, destination: await this.#outside(directory, configMap, password) };
    return this.#last.destination;
  }

  /** The schedule's own directory, and the one that is used instead while the server knows no password. */
  async directoriesOf(configMap: ConfigMap | undefined): Promise<string[]> {
    const { directory } = await this.of(configMap);
    return [...new Set([scheduleOf(configMap).directory || directory, directory])];
  }

  async #outside(directory: string, configMap: ConfigMap, password?: SnapshotPassword): Promise<Destination> {
    const { dataDir, nodeName } = this.#config;
    const newest = (isWanted: (origin: SnapshotOrigin) => boolean) =>
      newestSnapshot(byAge(snapshotsIn(directory), this.#now()), isWanted);

    if (password !== undefined) {
      const own = await newest((origin) => isTakenBy(configMap, nodeName, origin));
      const opens = own?.header !== undefined && (await opensWith(own.header, password.text));
      return { directory, password, needsNewSnapshot: own !== undefined && !opens };
    }

    // A schedule that already writes plain snapshots there goes on, because they may be the owner's only
    // backup. Any server's snapshot shows that, as servers may share the directory.
    const last = await newest((origin) => isTakenBy(configMap, origin.server, origin));
    const fallback = defaultSnapshotDirectory(dataDir);
    if ((last !== undefined && last.header === undefined) || directory === fallback)
      return { directory, isExposed: true };
    return { directory: fallback, refusal: `${lacksPasswordFor(directory)}. Until then, they go to ${fallback}` };
  }
}

import type { Machine } from '../../harness/machines/machine.ts';
import type { Namespace } from '../../harness/namespace.ts';
import type { Teardown } from '../../harness/test-node.ts';

export interface NodeHost extends Pick<Machine, 'sh'> {
  readonly address: string;
  /** All that balsad has logged. */
  log(): Promise<string>;
}

/** Hosts on a network that leads nowhere else. */
export interface Hosts {
  /** Where the suite runs. */
  readonly client: Namespace;
  /** Starts balsad with the default directories on a new host. `registries` is the text of the file `registriesFile` there. */
  start(name: string, flags: readonly string[], registries: string): Promise<NodeHost>;
}

/** `build`: the dist directory, archive or Debian package to use instead of this checkout's. */
export type CreateHosts = (scope: Teardown, scratch: string, build: string | undefined) => Promise<Hosts>;

export const registriesFile = '/etc/registries.yaml';
export const networkPrefix = '10.79.9';

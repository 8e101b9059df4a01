import type { Machine } from '../../../harness/machines/machine.ts';
import type { Namespace } from '../../../harness/namespace.ts';
import type { Teardown } from '../../../harness/test-node.ts';

export interface NodeHost extends Pick<Machine, 'sh'> {
  readonly address: string;
  /** All that balsad has logged. */
  log(): Promise<string>;
}

/** Hosts on a network that leads nowhere else. */
export interface Hosts {
  /** Where the suite runs. */
  readonly client: Namespace;
  /** Starts balsad with the default directories on a new host. It gets `files`, which are texts by their paths. */
  start(name: string, flags: readonly string[], files: Readonly<Record<string, string>>): Promise<NodeHost>;
}

/** `build`: the dist directory, archive or Debian package to use instead of this checkout's. */
export type CreateHosts = (scope: Teardown, scratch: string, build: string | undefined) => Promise<Hosts>;

export const networkPrefix = '10.79.9';

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { temporaryDirectory } from '../../../daemon/lib/testing/temporary-directory.ts';
import type { Scope } from '../../bench/common/clean-up.ts';
import { sh } from '../commands.ts';
import { unmountBelow } from '../namespace.ts';
import { createRepository } from '../restic-repository.ts';
import { createTestCluster, eventually, type Programs, type TestCluster, type TestNode } from '../test-node.ts';

export const repositoryPassword = 'secret';

export interface NodeSiteOptions {
  readonly nodeCount: number;
  readonly programs: Programs;
  /** How long `retry` tries. */
  readonly timeoutMs: number;
  readonly retryIntervalMs?: number;
  readonly flags?: readonly string[];
}

/** Nodes in network namespaces on one switch, with a directory that all of them see. No node runs yet. */
export class NodeSite {
  readonly scratch: string;
  readonly nodes: readonly TestNode[];
  /** The first node. */
  readonly server: TestNode;
  /** The directory for a restic repository. */
  readonly repository: string;
  readonly #scope: Scope;
  readonly #cluster: TestCluster;
  readonly #options: NodeSiteOptions;

  constructor(scope: Scope, options: NodeSiteOptions) {
    this.#scope = scope;
    this.#options = options;
    this.scratch = temporaryDirectory(scope);
    this.repository = join(this.scratch, 'share/repository');
    scope.teardown(() => unmountBelow(this.scratch));

    this.#cluster = createTestCluster(scope, options.nodeCount, ...(options.flags ?? []));
    this.nodes = this.#cluster.nodes.map((node) => Object.assign(node, { programs: options.programs }));
    this.server = this.nodes[0]!;
  }

  /** Makes this process the administrator's host, and returns its address. It needs a network namespace of its own. */
  plugThisProcess(): string {
    const { name, address } = this.#cluster.outside();
    sh(`ip -n ${name} link set eth0 netns ${process.pid}; ip address add ${address}/24 dev eth0; ip link set eth0 up`);
    this.#scope.teardown(() => void sh('ip link delete eth0'));
    return address;
  }

  /** Returns the path of a backup configuration. Its schedule makes no backup, and it keeps all that are requested. */
  createRepository(): string {
    const file = join(this.scratch, 'backup.yaml');
    const config = { repository: this.repository, password: repositoryPassword, schedule: '0 0 29 2 *', keep: 'all' };
    createRepository(this.repository, repositoryPassword);
    writeFileSync(file, JSON.stringify(config));
    return file;
  }

  retry<T>(what: string, attempt: () => Promise<T | undefined | false> | T | false): Promise<T> {
    return eventually(what, attempt, this.#options.timeoutMs, this.#options.retryIntervalMs);
  }
}

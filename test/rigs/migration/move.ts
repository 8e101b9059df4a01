import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Report } from '../../../ctl/migrate/check/report.ts';
import type { KubernetesObject } from '../../../daemon/apimachinery/resource.ts';
import { createHttpsClient, type HttpsClient } from '../../../daemon/client/https-client.ts';
import { readKubeconfig } from '../../../daemon/client/kubeconfig.ts';
import { defaultDataDir, defaultRunDir } from '../../../daemon/config/default-directories.ts';
import { kebab } from '../../../daemon/config/options.ts';
import { eventuallyWithin } from '../../../daemon/lib/testing/eventually.ts';
import type { Scope } from '../../bench/common/clean-up.ts';
import { type CommandResult, runCommand } from '../../harness/commands.ts';
import { type Programs, TestNode } from '../../harness/test-node.ts';
import { Database } from '../volumes/database.ts';
import { type SourceCluster, timeoutMs } from './source/cluster.ts';
import * as k3s from './source/layout.ts';

export const destinations = ['same', 'another'] as const;
export type Destination = (typeof destinations)[number];

/** Runs a command with k3s's directories empty. */
const withoutOldFiles = [
  ...['unshare', '--mount', '--propagation=slave', 'sh', '-ec'],
  `for path in /var/lib/rancher /etc/rancher ${k3s.kubeletDir}; do mount -t tmpfs hidden $path; done; mount --make-rshared /; exec "$@"`,
  'sh',
];

/** Else the kubelet makes the files writable for their group at each start, which PostgreSQL refuses. */
function keepingModes(object: KubernetesObject): KubernetesObject {
  if (object.kind === 'StatefulSet') object.spec.template.spec.securityContext.fsGroupChangePolicy = 'OnRootMismatch';
  return object;
}

/** Every write to a file, and every change of its owner, mode or name, changes this text. */
export const oldFiles = (): string[] =>
  execFileSync('find', ['/var/lib/rancher', '/etc/rancher', k3s.kubeletDir, '-printf', '%p %y %m %U:%G %s %T@ %C@\n'], {
    encoding: 'utf8',
    maxBuffer: 1 << 30,
  })
    .split('\n')
    .sort();

/** The steps of the guide, from a running source to Balsa on the same machine, with its default directories, or on another. */
export class Move {
  readonly source: SourceCluster;
  readonly target: TestNode;
  readonly destination: Destination;
  /** Is written to in whichever cluster it runs. */
  readonly database: Database;
  /** The same, in the old cluster only, and never written to. */
  readonly oldDatabase: Database;
  /** Of the target, once that has started. */
  client: HttpsClient;
  readonly #programs: Programs;
  readonly #file: string;
  readonly #writtenTo: object[];

  constructor(scope: Scope, source: SourceCluster, destination: Destination, programs: Programs) {
    this.source = source;
    this.destination = destination;
    this.#programs = programs;
    this.#file = join(source.host.directory, 'cluster.export');
    if (destination === 'same') {
      this.target = new TestNode({ ...source.host.namespace, destroy() {} }, [], programs);
      Object.assign(this.target, { dataDir: defaultDataDir, runDir: defaultRunDir });
      scope.teardown(async () => {
        await this.target.kill();
        await this.target.balsad('--clean', '--yes').finally(() => this.target.destroy());
      });
    } else {
      this.target = source.testbed.host('new');
      this.target.programs = { ...programs, balsad: [...withoutOldFiles, ...programs.balsad] };
    }
    const old = { name: 'the old cluster', node: { directory: '/k3s/storage/' } };
    this.#writtenTo = [old, { name: 'Balsa', node: { directory: '/local-path/' } }];
    const site = {
      server: { apply: (...objects: object[]) => source.apply('kubectl', objects.map(keepingModes)) },
      retry: eventuallyWithin(timeoutMs, 250),
    };
    this.database = new Database({ ...site, machines: this.#writtenTo }, 'db');
    this.oldDatabase = new Database({ ...site, machines: [old] }, 'db');
    scope.teardown(async () => {
      this.database.stopWriting();
      await this.client?.close();
    });
  }

  /** Runs balsactl on the old machine, until `signal` kills it. */
  balsactl(args: readonly string[], signal?: AbortSignal): Promise<CommandResult> {
    const command = this.source.host.namespace.enter([...this.#programs.balsactl, ...args]);
    const { KUBECONFIG: _, ...env } = process.env;
    return runCommand(...command, { env, timeout: 4 * timeoutMs, signal, killSignal: 'SIGKILL' });
  }

  /** Runs `migrate check` and `migrate export`, and gives the target the options that the first names. Returns its report. */
  async checkAndExport(): Promise<Report> {
    const checked = await this.balsactl(['migrate', 'check', '--output=json']);
    assert.notEqual(checked.stdout, '', checked.stderr);
    const exported = await this.balsactl(['migrate', 'export', this.#file]);
    assert.equal(exported.code, 0, exported.stderr);
    assert.equal(readFileSync(join(this.source.host.directory, 'supervisor.log'), 'utf8'), '', 'they only read');
    const report: Report = JSON.parse(checked.stdout);
    this.target.configure(...Object.entries(report.settings).map(([name, value]) => `--${kebab(name)}=${value}`));
    return report;
  }

  async stopSource(): Promise<void> {
    await this.source.killAll();
    this.#writtenTo.shift();
  }

  async startTarget(): Promise<void> {
    await this.target.start(timeoutMs);
    const servers = [`https://${this.target.namespace.address}:6443`];
    this.client ??= createHttpsClient({ servers, tls: readKubeconfig(this.target.kubeconfig) });
  }

  /** Resolves when the objects are stored and the volumes are copied. */
  import(signal?: AbortSignal, ...flags: string[]): Promise<CommandResult> {
    const server = `--server=${this.target.namespace.address}:6440`;
    return this.balsactl(
      [`--kubeconfig=${this.target.kubeconfig}`, server, 'migrate', 'import', this.#file, '--wait', ...flags],
      signal,
    );
  }
}

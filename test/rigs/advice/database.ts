import assert from 'node:assert/strict';
import { object, service } from '../../harness/manifests.ts';
import { postgresObjects } from '../../harness/postgres/manifests.ts';
import { procLink } from '../../harness/processes.ts';
import { claim } from '../../harness/volumes.ts';
import { Database } from '../volumes/database.ts';
import { processesNamed } from '../volumes/processes.ts';
import type { AdviceSite } from './site.ts';

/** About five commits a second, and a transaction is nearly always open. */
const slowTable = `create table if not exists rows (n bigint primary key, filler text);
  alter table rows add column if not exists pause text default pg_sleep(0.2)::text`;

const containerOf = (pid: number): string | undefined => procLink(pid, 'ns/pid');

/** PostgreSQL as tutorials run it: the Deployment `db` with the default strategy, a claim, a ConfigMap and a Service. */
export class DeployedDatabase extends Database {
  /** The rows that were acknowledged before the last backup began. */
  backedUpRows: number[] = [];
  readonly #site: AdviceSite;
  #ranTwiceAt: Date | undefined;
  #watch: NodeJS.Timeout | undefined;

  constructor(site: AdviceSite) {
    super(site, 'db');
    this.#site = site;
  }

  override async deploy(): Promise<void> {
    const [users, { spec }] = structuredClone(postgresObjects(this.name));
    const { selector, template } = spec;
    const matchFields = [{ key: 'metadata.name', operator: 'In', values: [this.#site.second.name] }];
    const preferred = [{ weight: 100, preference: { matchFields } }];
    template.spec.affinity = { nodeAffinity: { preferredDuringSchedulingIgnoredDuringExecution: preferred } };
    // `Database` finds its processes by this name.
    template.spec.hostname = `${this.name}-0`;
    template.spec.volumes.push({ name: 'data', persistentVolumeClaim: { claimName: this.claim } });
    template.spec.containers[0].envFrom = [{ configMapRef: { name: 'settings' } }];

    await this.#site.server.apply(
      users,
      object('v1', 'ConfigMap', 'settings', { data: { TZ: 'UTC' } }),
      claim(this.claim),
      object('apps/v1', 'Deployment', this.name, { spec: { selector, template } }),
      service(this.name, { ports: [{ port: 5432 }] }),
    );
    await this.createTable();
    this.#watch = setInterval(() => this.#lookForSecondServer(), 200).unref();
  }

  async createTable(): Promise<void> {
    await this.sql(slowTable);
  }

  /** PostgreSQL's lock file does not keep out a server in another container, where the same process ID is its own. */
  #lookForSecondServer(): void {
    const containers = new Set(processesNamed('postgres').map(containerOf).filter(Boolean));
    if (containers.size > 1) this.#ranTwiceAt ??= new Date();
  }

  assertOneServer(): void {
    assert(!this.#ranTwiceAt, `two PostgreSQL servers ran on one claim at ${this.#ranTwiceAt?.toISOString()}`);
  }

  override async checkRows(): Promise<void> {
    this.assertOneServer();
    await super.checkRows();
    this.assertOneServer();
  }

  override stopWriting(): void {
    clearInterval(this.#watch);
    super.stopWriting();
  }
}

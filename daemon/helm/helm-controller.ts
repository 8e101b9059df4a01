import { isApiError, unlessNotFound } from '../apimachinery/api-error.ts';
import {
  crdNameOf,
  deleteClaimsAnnotation,
  type HelmChart,
  helmchartconfigs,
  helmcharts,
  isManagedByBalsa,
  redeployAnnotation,
} from '../apimachinery/balsa/helm-chart.ts';
import { traefikKey, useTraefikCommand } from '../apimachinery/balsa/traefik.ts';
import { isConditionTrue } from '../apimachinery/conditions.ts';
import type { KubernetesObject, Resource } from '../apimachinery/resource.ts';
import type { CustomResourceDefinition } from '../apimachinery/types/apiextensions-v1.ts';
import { customresourcedefinitions } from '../apimachinery/types/resources.ts';
import type { Informer, SharedInformers } from '../client/informer.ts';
import { createSharedInformers } from '../client/shared-informers.ts';
import { createWorkQueue, type WorkQueue } from '../client/work-queue.ts';
import type { ComponentStatus } from '../lib/components/component.ts';
import { errorMessage } from '../lib/errors.ts';
import { inBackground } from '../lib/uncaught-errors.ts';
import { Attempts } from './attempts.ts';
import { UpgradeBlockedError } from './blocked-upgrade.ts';
import { dropClaim, hasFinalizer, whyLeftAlone } from './chart-claim.ts';
import { problemOf } from './chart-status.ts';
import { ChartSync, type SyncContext } from './chart-sync.ts';
import { createCrds, readCrd } from './crds.ts';
import { releaseOf } from './release-history.ts';
import { watchReleases } from './release-watch.ts';
import { UntrustedInputError } from './untrusted-input.ts';

const workers = 5;
/** The users of a target namespace can keep helm waiting for a hook or a deletion, until its timeout. */
const workersPerNamespace = 4;
const defaultSettleMs = 2000;
const retry = { baseDelayMs: 2000, maxDelayMs: 120_000 };
/** Changes are batched, because one run of helm writes several release records. */
const releaseBatchMs = 1000;
const secretsPollIntervalMs = 10_000;
/** The queue's other keys are `namespace/name`. */
const crdsKey = 'crds';
const configWithoutChart = 'the HelmChartConfig has no effect without a HelmChart of its name and namespace';
const traefikConfigWithoutChart = `${configWithoutChart}; to install Traefik as k3s does: ${useTraefikCommand}`;

const keyOf = ({ metadata }: KubernetesObject): string => `${metadata?.namespace}/${metadata?.name}`;

/** Keeps a Helm release for each HelmChart. Runs on the leader. */
export class HelmController {
  readonly #context: SyncContext;
  readonly #stopping = new AbortController();
  readonly #informers: SharedInformers;
  readonly #queue: WorkQueue;
  readonly #chartCrd: Informer<CustomResourceDefinition>;
  readonly #watched = new Map<Resource, Informer<KubernetesObject>>();
  /** The watch of release records for each Helm storage driver, started on first use. */
  readonly #releaseWatches = new Map<string, Promise<void>>();
  readonly #attempts = new Map<string, Attempts>();
  /** The last error of each key, which may have kept the condition from being written. */
  readonly #errors = new Map<string, string>();

  constructor(options: Omit<SyncContext, 'signal' | 'settleMs'> & Partial<Pick<SyncContext, 'settleMs'>>) {
    const { client, clock, logger } = options;
    this.#context = { settleMs: defaultSettleMs, ...options, signal: this.#stopping.signal };
    this.#informers = createSharedInformers(client, logger);
    const namespaceOf = (key: string): string => {
      const chart = this.#watched.get(helmcharts)?.lister.get(key) as HelmChart | undefined;
      return chart === undefined ? '' : releaseOf(chart).namespace;
    };
    this.#queue = createWorkQueue('helm', { logger, clock, ...retry, workersPerNamespace, namespaceOf });
    this.#chartCrd = this.#followCrd(helmcharts);
    this.#followCrd(helmchartconfigs);
    this.#queue.add(crdsKey);
    inBackground(logger, this.#informers.start());
    this.#queue.run((key) => this.#handle(key), workers);
  }

  /** Rows for `balsactl status`: what fails, what is left alone, and HelmChartConfigs without effect. */
  statuses(): ComponentStatus[] {
    const rows = new Map<string, Pick<ComponentStatus, 'state' | 'message'>>();
    if (isManagedByBalsa(this.#chartCrd.lister.list()[0]))
      for (const config of this.#watched.get(helmchartconfigs)?.lister.list() ?? [])
        rows.set(keyOf(config), {
          state: 'running',
          message: keyOf(config) === keyOf({ metadata: traefikKey }) ? traefikConfigWithoutChart : configWithoutChart,
        });
    for (const chart of this.#charts()) {
      rows.delete(keyOf(chart));
      const message = this.#whyLeftAlone(chart);
      const problem = problemOf(chart);
      if (message !== undefined) rows.set(keyOf(chart), { state: 'running', message });
      else if (problem !== undefined) rows.set(keyOf(chart), { state: 'unhealthy', message: problem });
    }
    for (const [key, message] of this.#errors) rows.set(key, { state: 'unhealthy', message });
    return [...rows].map(([name, row]) => ({ name, restarts: 0, ...row }));
  }

  /** Kills the helms that run. The next leader repeats their work. */
  async stop(): Promise<void> {
    this.#stopping.abort();
    await Promise.all([this.#queue.shutDown(), this.#informers.stop(), ...this.#releaseWatches.values()]);
  }

  #charts(): readonly HelmChart[] {
    return (this.#watched.get(helmcharts)?.lister.list() ?? []) as HelmChart[];
  }

  #followReleases(driver: string): void {
    if (this.#releaseWatches.has(driver)) return;
    const watch = watchReleases(this.#context, driver, (name) => {
      const keys = this.#charts().flatMap((chart) =>
        (name ?? chart.metadata.name) === chart.metadata.name ? keyOf(chart) : [],
      );
      // A failing helm writes records too, which must not cut its back-off short.
      for (const key of keys) if (this.#queue.failures(key) === 0) this.#queue.addAfter(key, releaseBatchMs);
    });
    this.#releaseWatches.set(driver, watch);
    inBackground(this.#context.logger, watch);
  }

  #whyLeftAlone(chart: KubernetesObject): string | undefined {
    return whyLeftAlone(chart as HelmChart, this.#chartCrd.lister.list()[0]);
  }

  #followCrd(resource: Resource): Informer<CustomResourceDefinition> {
    const informer = this.#informers.informer(customresourcedefinitions, {
      fieldSelector: `metadata.name=${crdNameOf(resource)}`,
    });
    const onChange = (crd: CustomResourceDefinition): void => {
      if (isConditionTrue(crd.status?.conditions, 'Established')) this.#watch(resource);
    };
    informer.addHandler({ onAdd: onChange, onUpdate: onChange, onDelete: () => this.#queue.add(crdsKey) });
    return informer;
  }

  #watch(resource: Resource): void {
    if (this.#watched.has(resource) || this.#stopping.signal.aborted) return;
    const informer = this.#informers.informer(resource);
    this.#watched.set(resource, informer);
    const enqueue = (object: KubernetesObject): void => {
      this.#queue.forget(keyOf(object));
      this.#queue.add(keyOf(object));
    };
    // The controller's own writes change none of this, and so do not cut a back-off short.
    const inputsOf = (object: KubernetesObject): string => {
      const { uid, generation, deletionTimestamp, annotations = {} } = object.metadata ?? {};
      const orders = [annotations[deleteClaimsAnnotation], annotations[redeployAnnotation]];
      return JSON.stringify([uid, generation, deletionTimestamp, orders, this.#whyLeftAlone(object)]);
    };
    informer.addHandler({
      onAdd: enqueue,
      onDelete: enqueue,
      onUpdate(object, old) {
        const lostFinalizer = hasFinalizer(old as HelmChart) && !hasFinalizer(object as HelmChart);
        if (lostFinalizer || inputsOf(object) !== inputsOf(old)) enqueue(object);
      },
    });
    inBackground(this.#context.logger, this.#informers.start());
  }

  async #handle(key: string): Promise<void> {
    try {
      await (key === crdsKey ? createCrds(this.#context.client) : this.#reconcile(key));
      this.#errors.delete(key);
    } catch (error) {
      if (this.#stopping.signal.aborted) return;
      if (!isApiError(error, 'Conflict')) this.#errors.set(key, errorMessage(error));
      throw error;
    }
  }

  async #reconcile(key: string): Promise<void> {
    const { client, clock, signal } = this.#context;
    const [namespace = '', name = ''] = key.split('/');
    const chart = await unlessNotFound(client.get(helmcharts, { namespace, name }));
    if (chart === undefined) return void this.#attempts.delete(key);
    // Read after the chart: if the CRD's deletion has deleted the chart, this read shows it.
    const crd = await readCrd(client, helmcharts);
    if (whyLeftAlone(chart, crd) !== undefined) return dropClaim(client, chart);
    const attempts = this.#attempts.getOrInsertComputed(key, () => new Attempts(clock));
    const sync = new ChartSync(this.#context, chart);
    const isDeleted = Boolean(chart.metadata.deletionTimestamp);
    try {
      this.#followReleases(releaseOf(chart).driver);
      const waitMs = await (isDeleted ? sync.finalize(crd) : sync.install(crd, attempts));
      if (waitMs > 0) this.#queue.addAfter(key, waitMs);
      if (isDeleted) return;
      // The chart `x` fails until `x-crd` is there.
      const dependent = key.replace(/-crds?$/, '');
      if (sync.hasDeployed && dependent !== key && this.#errors.has(dependent)) this.#queue.add(dependent);
    } catch (error) {
      if (error instanceof UntrustedInputError) {
        // No back-off, so that an approval takes effect soon.
        this.#queue.addAfter(key, secretsPollIntervalMs);
        return await sync.report('UntrustedInput', error.message);
      }
      const failure = isDeleted ? 'UninstallFailed' : 'InstallFailed';
      if (!signal.aborted && !isApiError(error, 'Conflict'))
        await sync.report(error instanceof UpgradeBlockedError ? 'UpgradeBlocked' : failure, errorMessage(error));
      throw error;
    }
    if (sync.spec.valuesSecrets?.some(({ ignoreUpdates }) => !ignoreUpdates))
      this.#queue.addAfter(key, secretsPollIntervalMs);
  }
}
